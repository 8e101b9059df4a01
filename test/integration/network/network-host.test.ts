import { readFileSync } from 'node:fs';
import t from 'tap';
import { demoPod, policy, service } from '../../harness/manifests.ts';
import { createTestCluster, eventually, requireRoot } from '../../harness/test-node.ts';

/** A dual-stack node with real pods, on a host where other programs manage the firewall, routes and links. */

requireRoot();
t.setTimeout(900_000);

const ranges = ['--pod-cidr=10.244.0.0/16,fd00:10:244::/56', '--service-cidr=10.96.0.0/12,fd00:10:96::/112'];
const cluster = createTestCluster(t, 1, ...ranges);
const node = cluster.nodes[0]!;
const outside = cluster.outside();
const nodeIp = node.namespace.address;
const sh = (script: string) => node.namespace.exec(['sh', '-ec', script]);
const shOutside = (script: string) => outside.exec(['sh', '-ec', script]);
/** Shorter than the periodic checks, so that only noticing the loss passes. */
const restoreTimeoutMs = 25_000;

const podIp = (name: string) => node.kubectl(['get', 'pod', name, '-o=jsonpath={.status.podIP}']);
let webIp = '';
let webIp6 = '';
let isolatedIp = '';

await t.test('the node starts with its pods', async (t) => {
  await sh('ip address add 2001:db8::1/64 dev eth0 nodad');
  await shOutside('ip address add 2001:db8::2/64 dev eth0 nodad; ip address add 10.100.5.5/32 dev eth0');
  // The host has no default route, and a network of its own inside the Service CIDR.
  await sh(`ip route delete default; ip route add 10.100.0.0/16 via ${outside.address}`);
  await sh('iptables-nft -P FORWARD DROP');
  await node.start();

  const objects = [
    demoPod('web', { container: { ports: [{ containerPort: 8080, hostPort: 18_080 }] } }),
    demoPod('client'),
    demoPod('isolated'),
    service('web', {
      type: 'NodePort',
      ipFamilyPolicy: 'RequireDualStack',
      clusterIP: '10.96.1.1',
      clusterIPs: ['10.96.1.1', 'fd00:10:96::101'],
      ports: [{ port: 80, targetPort: 8080, nodePort: 30_080 }],
    }),
    policy('isolated', 'isolated', { policyTypes: ['Ingress'] }),
  ];
  await eventually('the pods are created', () => node.apply(...objects));
  await node.kubectl(['wait', '--for=condition=Ready', 'pod', '--all', '--timeout=120s']);
  [webIp, isolatedIp] = await Promise.all([podIp('web'), podIp('isolated')]);
  webIp6 = await node.kubectl(['get', 'pod', 'web', '-o=jsonpath={.status.podIPs[1].ip}']);
  t.ok(webIp);
});

const inClient = (...command: string[]) => node.kubectl(['exec', 'client', '--', ...command]);
const fetchInClient = (url: string) => inClient('timeout', '1', 'wget', '-qO-', url);
const curl = (url: string) => ['curl', '-sSfg', '--noproxy', '*', '-m', '1', url];
const paths = {
  'pod to Service by name': () => fetchInClient('http://web'),
  'pod to Service, IPv6': () => fetchInClient('http://[fd00:10:96::101]'),
  'pod to LAN': () => inClient('ping', '-c1', '-W1', outside.address),
  'pod to LAN, IPv6': () => inClient('ping', '-c1', '-W1', '2001:db8::2'),
  'node to Service': () => node.namespace.exec(curl('http://10.96.1.1')),
  'node to Service, IPv6': () => node.namespace.exec(curl('http://[fd00:10:96::101]')),
  'node port on localhost': () => node.namespace.exec(curl('http://127.0.0.1:30080')),
  'node port': () => outside.exec(curl(`http://${nodeIp}:30080`)),
  'host port': () => outside.exec(curl(`http://${nodeIp}:18080`)),
  'host port, IPv6': () => outside.exec(curl('http://[2001:db8::1]:18080')),
};

/** Resolves with the seconds until every path has worked. */
async function allPathsWork(): Promise<string> {
  const began = performance.now();
  await Promise.all(Object.entries(paths).map(([name, use]) => eventually(name, use, restoreTimeoutMs)));
  return ((performance.now() - began) / 1000).toFixed(1);
}

const policyHolds = () =>
  eventually(
    'the NetworkPolicy is enforced',
    () => fetchInClient(`http://${isolatedIp}:8080`).then(() => false, Boolean),
    restoreTimeoutMs,
  );

async function doctor(): Promise<string> {
  const { stdout } = await node.balsactl('doctor', '--run-dir', node.runDir, '--data-dir', node.dataDir);
  return stdout;
}

async function survives(damages: readonly string[]): Promise<void> {
  for (const damage of damages) {
    await t.test(damage.trim().replaceAll(/\s+/g, ' '), async (t) => {
      await sh(damage);
      t.pass(`all paths work after ${await allPathsWork()} s`);
    });
  }
}

await t.test('with FORWARD DROP from the start, traffic flows and NetworkPolicy holds', async (t) => {
  await allPathsWork();
  await node.namespace.exec([...curl(`http://${isolatedIp}:8080`), '-m', '30']);
  await policyHolds();
  t.match(await doctor(), /^OK +firewall +iptables-nft denies by default in FORWARD; pods are accepted$/m);
});

/** Returns the addresses inside the cluster at which the neighbour gets an answer. */
async function reachedByNeighbour(): Promise<string[]> {
  const hosts = [
    `${webIp}:8080`,
    `[${webIp6}]:8080`,
    '10.96.1.1',
    '[fd00:10:96::101]',
    '10.96.0.10:9153/metrics',
    '10.244.0.1:9153/metrics',
  ];
  const answers = await Promise.allSettled(hosts.map((host) => outside.exec(curl(`http://${host}`))));
  return hosts.filter((_, index) => answers[index]!.status === 'fulfilled');
}

await t.test('a neighbour reaches pods and Services only while trusted-cidrs names it', async (t) => {
  await shOutside(`ip route add ${webIp} via ${nodeIp}; ip route add 10.244.0.1 via ${nodeIp}
    ip route add 10.96.0.0/16 via ${nodeIp}; ip route add fd00:10::/32 via 2001:db8::1`);
  t.strictSame(await reachedByNeighbour(), []);

  const refused = await node.balsactl('config', 'set', 'trusted-cidrs=vpn');
  t.match(refused.stderr, /--trusted-cidrs: "vpn" is not an IP address or a CIDR/);

  await node.balsactlOutput('config', 'set', `trusted-cidrs=${outside.address},2001:db8::/64`);
  await eventually('all six addresses answer', async () => (await reachedByNeighbour()).length === 6);
  await node.balsactlOutput('config', 'unset', 'trusted-cidrs');
  await eventually('none answers', async () => (await reachedByNeighbour()).length === 0);
});

await t.test('machines in the Service CIDR stay reachable, and the overlap is reported', async (t) => {
  await sh('busybox ping -c1 -W5 10.100.5.5');
  await inClient('ping', '-c1', '-W5', '10.100.5.5');
  const overlap = '--service-cidr 10.96.0.0/12 overlaps the route 10.100.0.0/16 dev eth0';
  t.match(readFileSync(node.log, 'utf8'), overlap);
  t.match(await doctor(), new RegExp(`^warning +address ranges +${overlap}$`, 'm'));
});

await survives([
  'nft flush ruleset',
  'nft flush chain ip balsa-network nat-postrouting; nft flush map ip balsa-proxy service-ips; nft flush table ip6 balsa-proxy',
  'iptables-nft -t nat -F; ip6tables-nft -t nat -F CNI-HOSTPORT-DNAT',
  'ip link delete balsa-services',
  'ip address flush dev balsa-services; ip route flush proto 98; ip -6 route flush proto 98',
  `link=$(ip -o route get ${webIp} | cut -d' ' -f3); ip link set $link down; ip address flush dev $link`,
  `ip route delete ${webIp}`,
  'cd /proc/sys/net; echo 0 | tee ipv4/ip_forward ipv6/conf/all/forwarding ipv4/conf/all/route_localnet',
]);

// As Tailscale with an exit node. The table stays, for --clean.
const vpnRoutes = `ip route add throw ${outside.address} table 52; ip route add throw 10.100.0.0/16 table 52;
  ip route add throw 2001:db8::/64 table 52; for v in 4 6; do ip -$v route add default dev vpn0 table 52; done`;
await survives([
  `ip link add vpn0 up type veth peer vpn1; ip link set vpn1 up; ${vpnRoutes}; for v in 4 6; do ip -$v rule add pref 5270 lookup 52; done`,
  `for v in 4 6; do ip -$v route flush table 52; done; ${vpnRoutes}`,
  'for v in 4 6; do ip -$v rule delete pref 5270; done',
]);

await t.test('a flushed policy table is enforced again', async (t) => {
  await sh('nft flush table ip balsa-policy');
  t.ok(await policyHolds());
});

const denyAll = (program: string) => `
  ${program} -F; ${program} -A INPUT -i lo -j ACCEPT; ${program} -A INPUT -p icmpv6 -j ACCEPT;
  ${program} -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; ${program} -P INPUT DROP; ${program} -P FORWARD DROP`;
await survives([
  ['iptables-nft', 'ip6tables-nft', 'iptables-legacy', 'ip6tables-legacy'].map(denyAll).join(';'),
  'iptables-nft -I FORWARD -j REJECT; iptables-legacy -I FORWARD -j REJECT',
  'iptables-legacy -F BALSA-FORWARD',
  'iptables-legacy -F BALSA-FORWARD',
]);

await t.test("the administrator's rule about one address holds for pods", async (t) => {
  // In one transaction: balsad would put its own rule back between two commands, and so before this one.
  const input = `*filter\n-F FORWARD\n-A FORWARD -d ${outside.address} -j DROP\nCOMMIT\n`;
  await node.namespace.exec(['iptables-nft-restore', '--noflush'], { input });
  await eventually('pods reach the LAN', () => inClient('ping', '-c1', '-W1', '10.100.5.5'), restoreTimeoutMs);
  await t.rejects(paths['pod to LAN'](), /100% packet loss/);
  await sh('iptables-nft -D FORWARD 1');
  await policyHolds();
});

await t.test('a native nftables firewall is reported with commands that work', async (t) => {
  await sh(`nft 'add table inet host; add chain inet host out { type filter hook forward priority 0; policy drop; }'`);
  await t.rejects(paths['node port'](), /curl: \((7|28)\)/);
  await eventually('the log warns', async () => readFileSync(node.log, 'utf8').includes('inet host out denies pod'));
  const [, commands = 'false'] = /inet host out denies pod traffic\n +-> run: (.*)/.exec(await doctor()) ?? [];
  const isInStatus = async () => (await node.balsactl('status')).stdout.includes(commands);
  await eventually('status has the commands', isInStatus);
  await sh(commands);
  await allPathsWork();
  t.notMatch(await doctor(), 'inet host out');
});

await t.test('doctor names what a running node is missing', async (t) => {
  t.match(await doctor(), /^OK +kernel state/m);
  process.kill(node.pid, 'SIGSTOP');
  try {
    await sh('nft flush ruleset; iptables-legacy -F BALSA-FORWARD; ip link delete balsa-services');
    const report = await doctor();
    t.match(report, /^FAILURE +kernel state +missing: masquerading .*Service rules.*DNS address.*host port 18080$/m);
    t.match(report, /^FAILURE +firewall +iptables-legacy .* no rule accepts pods$/m);
  } finally {
    process.kill(node.pid, 'SIGCONT');
  }
  await allPathsWork();
});

await t.test('status is clear once the firewall accepts pods', async (t) => {
  t.ok(await eventually('no report', async () => /Ready(?!.*denies)/.test((await node.balsactl('status')).stdout)));
});

await t.test('a start removes the route to the whole Service CIDR that a release left', async (t) => {
  await node.stop();
  await sh(
    'ip route add 10.96.0.0/12 dev balsa-services proto 98; ip route add fd00:10:96::/112 dev balsa-services proto 98',
  );
  node.configure('--proxy-mode=iptables');
  await node.start();
  const wide = () => sh('ip route show 10.96.0.0/12; ip -6 route show fd00:10:96::/112');
  t.ok(await eventually('the routes are gone', async () => (await wide()) === ''));
  await allPathsWork();
});

await survives(['iptables-nft -t nat -F KUBE-NODEPORTS; ip6tables-nft -t nat -F PREROUTING', 'nft flush ruleset']);

await t.test('the neighbour is kept out in this proxy mode too, without a firewall and after a flush', async (t) => {
  await sh('for p in iptables-legacy ip6tables-legacy; do $p -P INPUT ACCEPT; $p -I FORWARD -j ACCEPT; done');
  t.strictSame(await reachedByNeighbour(), []);
});

await t.test('the host port of a deleted pod is not restored', async (t) => {
  await node.kubectl(['delete', 'pod', 'web']);
  t.ok(await eventually('its rules are gone', async () => !(await sh('iptables-nft-save')).includes('18080')));
});

await t.test('--clean removes our rules and leaves those of the host', async (t) => {
  await node.stop();
  await node.balsad('--clean', '--yes');
  const saved = await sh('for p in iptables ip6tables; do $p-nft-save; $p-legacy-save; done');
  t.notMatch(saved, /BALSA|CNI-/);
  t.match(saved, '-A FORWARD -j REJECT');
  t.equal(await sh('ip route show table all proto 98'), '');
});
