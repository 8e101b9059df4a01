import { readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import { pino } from 'pino';
import t from 'tap';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../../daemon/client/testing/fake-client.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { type KernelEvent, loadNetlink } from '../../../daemon/netlink/netlink.ts';
import { virtualAddress } from '../../../daemon/netlink/virtual-address.ts';
import { guardPodsAfterReboot } from '../../../daemon/network/guard/after-reboot.ts';
import { type Network, removeNetwork, startNetwork } from '../../../daemon/network/network.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { eventually } from '../../harness/test-node.ts';
import { cni, cniBinDir } from './lab/cni.ts';
import { Agent, run, sh } from './lab/lab.ts';

const logger = pino({ level: process.env['BALSA_LOG_LEVEL'] ?? 'silent' }, pino.destination(2));

function node(name: string, ip: string, podCIDR?: string): Node {
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name },
    spec: podCIDR === undefined ? {} : { podCIDR, podCIDRs: [podCIDR] },
    status: { addresses: [{ type: 'InternalIP', address: ip }] },
  };
}

/** The pod runs until the file ends. */
async function addPod(confDir: string, name: string, portMappings: object[] = []) {
  run('ip', 'netns', 'add', name);
  run('ip', '-n', name, 'link', 'set', 'lo', 'up');
  const { ips } = cni(confDir, 'ADD', name, portMappings);
  const agent = await Agent.startFor(t, name, name);
  await agent.listen(8080);
  return { agent, ip: ips[0]!.address.split('/')[0]! };
}

if (inPrivateNetwork(t, import.meta.url)) {
  const netlink = loadNetlink();
  const directory = temporaryDirectory(t);
  const confDir = path.join(directory, 'net.d');
  const running: Network[] = [];
  run('ip', 'netns', 'add', 'bn-world');
  sh('ip link add uplink mtu 1400 type veth peer name eth0 mtu 1400 netns bn-world');
  run('ip', 'address', 'add', '192.0.2.1/24', 'dev', 'uplink');
  run('ip', 'link', 'set', 'uplink', 'up');
  run('ip', '-n', 'bn-world', 'address', 'add', '192.0.2.100/24', 'dev', 'eth0');
  run('ip', '-n', 'bn-world', 'link', 'set', 'eth0', 'up');
  const world = await Agent.startFor(t, 'world', 'bn-world');
  await world.listen(80);

  const client = new FakeClient();
  const start = async (cluster = client, log = logger) => {
    const network = await startNetwork({
      client: cluster,
      nodeName: 'node0',
      dataDir: directory,
      cniConfDir: confDir,
      cniBinDir,
      clusterPodCidr: '10.244.0.0/16',
      serviceCidr: '10.96.0.0/12',
      netlink,
      logger: log,
    });
    running.push(network);
    return network;
  };
  const configuration = () => readFileSync(path.join(confDir, '05-balsa.conflist'), 'utf8');

  await t.test('waits for the pod CIDR, then configures the pod network with the MTU of the uplink', async (t) => {
    await client.create(nodes, node('node0', '192.0.2.1'));
    const network = await start();
    const before = await client.get(nodes, { name: 'node0' });
    await client.update(nodes, { ...before, spec: { podCIDR: '10.244.3.0/24', podCIDRs: ['10.244.3.0/24'] } });
    await network.ready;
    const { plugins } = JSON.parse(configuration()) as { plugins: { type: string; mtu?: number; ipam?: object }[] };
    t.same(
      plugins.map((plugin) => plugin.type),
      ['ptp', 'portmap'],
    );
    t.equal(plugins[0]!.mtu, 1400);
    t.match(plugins[0]!.ipam, { type: 'host-local', ranges: [[{ subnet: '10.244.3.0/24' }]] });
    t.equal(readFileSync('/proc/sys/net/ipv4/ip_forward', 'utf8').trim(), '1');
    t.equal(run('ip', 'route', 'show', '10.96.0.0/12'), '', 'the Service CIDR is not taken as a whole');
  });

  await t.test(
    'pods get addresses and reach each other, the node, themselves by host port, and the world',
    async (t) => {
      const a = await addPod(confDir, 'bn-a', [{ hostPort: 18_080, containerPort: 8080, protocol: 'tcp' }]);
      const b = await addPod(confDir, 'bn-b');
      t.match(a.ip, /^10\.244\.3\./);
      const node = await Agent.startFor(t, 'node');
      await node.listen(9000);
      t.match(await a.agent.request(b.ip, 8080), { name: 'bn-b', client: a.ip });
      t.match(await node.request(a.ip, 8080), { name: 'bn-a' });
      t.match(await a.agent.request('192.0.2.1', 9000), { name: 'node', client: a.ip });
      t.match(
        await a.agent.request('192.0.2.100', 80),
        { name: 'world', client: '192.0.2.1' },
        'under the address of the node',
      );
      t.match(await world.request('192.0.2.1', 18_080), { name: 'bn-a' }, 'host port');
      t.match(await node.request('127.0.0.1', 18_080), { name: 'bn-a' }, 'host port on localhost');
      t.match(run('ip', '-n', 'bn-a', 'link', 'show', 'eth0'), /mtu 1400/);
      const link = /dev (\S+)/.exec(run('ip', 'route', 'get', a.ip))?.[1];
      t.equal(readFileSync(`/proc/sys/net/ipv6/conf/${link}/accept_ra`, 'utf8'), '0\n', 'a pod is never a router');
      cni(confDir, 'DEL', 'bn-b');
      t.notOk((await a.agent.request(b.ip, 8080, { timeout: 300 })).name);
    },
  );

  await t.test('a machine is admitted while it is a node, and its connections end with that', async (t) => {
    const { agent, ip } = await addPod(confDir, 'bn-c');
    await agent.listen(8080, 'UDP');
    run('ip', '-n', 'bn-world', 'route', 'add', ip, 'via', '192.0.2.1');
    const isAdmitted = async () =>
      (await world.request(ip, 8080, { protocol: 'UDP', localPort: 9999, timeout: 300 })).name === 'bn-c';
    t.notOk(await isAdmitted());

    await client.create(nodes, node('joined', '192.0.2.100'));
    await eventually('the node is admitted', isAdmitted, 20_000);
    await client.delete(nodes, { name: 'joined' });
    await eventually('its open flow is dropped', async () => !(await isAdmitted()), 20_000);
  });

  await t.test('after a reboot, pods and the Service range are closed before any Node is read', async (t) => {
    await running.pop()!.stop();
    run('nft', 'delete table ip balsa-network');
    run('ip', '-n', 'bn-world', 'route', 'add', '10.244.3.2', 'via', '192.0.2.1');
    t.has(await world.request('10.244.3.2', 8080), { name: 'bn-a' }, 'without any rule, the pod answers');

    const ranges = { podCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/12'], ownPodCidrs: ['10.244.3.0/24'] };
    await guardPodsAfterReboot(netlink, { ...ranges, nodeIp: '10.100.0.1', trustedCidrs: [] });
    t.same(await world.request('10.244.3.2', 8080, { timeout: 300 }), { error: 'timeout' });
    t.match(
      run('nft', 'list set ip balsa-network closed'),
      /10\.96\.0\.0-10\.100\.0\.0, 10\.100\.0\.2-10\.111\.255\.255/,
    );

    await (await start()).ready;
    const rules = run('nft', 'list table ip balsa-network');
    await guardPodsAfterReboot(netlink, { ...ranges, nodeIp: '192.0.2.1', trustedCidrs: [] });
    t.equal(run('nft', 'list table ip balsa-network'), rules, "a running node's table stays");
  });

  await t.test('a connection to a pod that has ended fails at once, and does not leave the node', async (t) => {
    t.match(sh('ip route get 10.244.3.200 2>&1 || true'), 'No route to host');
  });

  await t.test('a restart changes nothing', async (t) => {
    const before = configuration();
    const rules = run('nft', 'list', 'table', 'ip', 'balsa-network');
    await running.pop()!.stop();
    await (await start()).ready;
    t.equal(configuration(), before);
    t.equal(run('nft', 'list', 'table', 'ip', 'balsa-network'), rules);
  });

  await t.test(
    'ways to other nodes: direct on the same link, through VXLAN elsewhere; gone with the node',
    async (t) => {
      await running.pop()!.stop();
      await client.create(nodes, node('node1', '192.0.2.7', '10.244.7.0/24'));
      await client.create(nodes, node('node2', '203.0.113.9', '10.244.9.0/24'));
      await (await start()).ready;
      const routes = sh('ip route show proto 98');
      t.match(routes, /10\.244\.7\.0\/24 via 192\.0\.2\.7 dev uplink/);
      t.match(routes, /10\.244\.9\.0\/24 via 10\.244\.9\.0 dev balsa-vxlan .*onlink/);
      t.match(run('bridge', 'fdb', 'show', 'dev', 'balsa-vxlan'), /dst 203\.0\.113\.9 self permanent/);
      t.equal((JSON.parse(configuration()) as { plugins: { mtu: number }[] }).plugins[0]!.mtu, 1350);
      await running.pop()!.stop();
      await client.delete(nodes, { name: 'node1' });
      await client.delete(nodes, { name: 'node2' });
      await (await start()).ready;
      t.notMatch(run('ip', 'route', 'show', 'proto', '98', 'type', 'unicast'), /10\.244\./);
    },
  );

  const setAddress = async (name: string, address: string) => {
    const status = { addresses: [{ type: 'InternalIP', address }] };
    await client.update(nodes, { ...(await client.get(nodes, { name })), status }, { subresource: 'status' });
  };
  /** The timeout is shorter than the periodic check's interval. */
  const shows = (command: string, pattern: RegExp) =>
    eventually(`${command}: ${pattern}`, async () => pattern.test(sh(command)), 40_000);

  await t.test('routes, the tunnel and firewall rules follow the addresses of nodes', async (t) => {
    run('iptables-nft', '-P', 'INPUT', 'DROP');
    await client.create(nodes, node('node1', '192.0.2.7', '10.244.7.0/24'));
    await client.create(nodes, node('node2', '203.0.113.9', '10.244.9.0/24'));
    await shows('iptables-nft -S BALSA-INPUT', /-s 203\.0\.113\.9\/32 -p udp/);
    await setAddress('node1', '192.0.2.8');
    await setAddress('node2', '203.0.113.10');
    await shows('ip route', /10\.244\.7\.0\/24 via 192\.0\.2\.8 /);
    await shows('bridge fdb show dev balsa-vxlan', /^\S+ dst 203\.0\.113\.10 self permanent\s*$/);
    await shows('iptables-nft -S BALSA-INPUT | grep VXLAN', /^.*203\.0\.113\.10.*\n$/);

    sh('ip address flush dev uplink; ip address add 192.0.2.2/24 dev uplink');
    await setAddress('node0', '192.0.2.2');
    await shows('ip -d link show balsa-vxlan', /local 192\.0\.2\.2 /);
    await shows('ip route', /10\.244\.7\.0\/24 via 192\.0\.2\.8 /);
    t.pass();
  });

  await t.test('routes to nodes and the tunnel are restored', async (t) => {
    for (const damage of [
      'ip route flush proto 98',
      'ip link delete balsa-vxlan',
      'ip link set uplink down; ip link set uplink up',
      'ip neighbour delete 10.244.9.0 dev balsa-vxlan',
      "bridge fdb delete $(bridge fdb show dev balsa-vxlan | cut -d' ' -f1) dev balsa-vxlan",
    ]) {
      sh(damage);
      await shows('ip route', /10\.244\.7\.0\/24 via 192.*\n10\.244\.9\.0\/24 via/);
      await shows('ip neighbour show dev balsa-vxlan', /10\.244\.9\.0 .*PERMANENT/);
      await shows('bridge fdb show dev balsa-vxlan', /dst 203\.0\.113\.10/);
      t.pass(damage);
    }
  });

  await t.test("the monitor reports others' changes and not ours", async (t) => {
    const events: KernelEvent[] = [];
    const stop = netlink.monitor('nftables', (some) => events.push(...some));
    const table = { family: 'ip', table: 'ours' } as const;
    await netlink.nftablesCommit([{ operation: 'addTable', ...table }]);
    await netlink.nftablesCommit([{ operation: 'deleteTable', ...table }]);
    run('nft', 'add table ip theirs');
    await eventually('the event arrives', async () => events.some(({ name }) => name === 'theirs'));
    stop();
    t.notOk(events.some(({ name }) => name === 'ours'));
  });

  await t.test('the monitor reports an overflow, and goes on', async (t) => {
    const events: KernelEvent[] = [];
    const stop = netlink.monitor('nftables', (some) => events.push(...some));
    const elements = Array.from({ length: 60_000 }, (_, i) => `10.0.${i >> 8}.${i & 255}`);
    const file = path.join(directory, 'large.nft');
    writeFileSync(file, `table ip large { set s { type ipv4_addr; elements = { ${elements} }; }; }`);
    run('nft', '-f', file);
    t.ok(await eventually('the overflow is reported', async () => events.some(({ kind }) => kind === 'overflow')));
    await eventually('a later event arrives', async () => {
      run('nft', 'add table ip later; delete table ip later');
      return events.some(({ name }) => name === 'later');
    });
    stop();
    run('nft', 'delete table ip large');
  });

  await t.test('a virtual address is not listed as an address of its link', async (t) => {
    const { index } = (await netlink.links()).find(({ name }) => name === 'uplink')!;
    for (const address of ['192.0.2.200', '2001:db8::200'])
      await netlink.addressReplace(virtualAddress(index, address));
    const listed = () => networkInterfaces()['uplink']?.filter(({ family }) => family === 'IPv4');
    t.same(
      (await eventually('the link is running', async () => listed())).map(({ address }) => address),
      ['192.0.2.2'],
    );
    t.match(run('ip', 'address', 'show', 'uplink'), /192\.0\.2\.200\/32.*2001:db8::200\/128 .*deprecated/s);
  });

  await t.test('with dual-stack, the links that rely on router advertisements go on accepting them', async (t) => {
    const acceptRa = (link: string) => Number(readFileSync(`/proc/sys/net/ipv6/conf/${link}/accept_ra`, 'utf8'));
    sh('ip link add wan up type veth peer name managed; ip link set managed up');
    sh('echo 0 > /proc/sys/net/ipv6/conf/managed/accept_ra');
    for (const route of ['2001:db8:1::/64 dev wan', '2001:db8:2::/64 dev managed'])
      sh(`ip route add ${route} proto ra`);
    t.equal(acceptRa('uplink'), 1);
    const own = await client.get(nodes, { name: 'node0' });
    await client.update(nodes, { ...own, spec: { ...own.spec, podCIDRs: ['10.244.3.0/24', 'fd00:10:244:3::/64'] } });
    await shows('cat /proc/sys/net/ipv6/conf/all/forwarding', /1/);
    t.same(['uplink', 'wan', 'managed', 'default'].map(acceptRa), [2, 2, 0, 1]);
  });

  await t.test('a host without iptables and nft gets its network, and no error', async (t) => {
    await running.pop()!.stop();
    const problems: string[] = [];
    const { PATH } = process.env;
    process.env['PATH'] = directory;
    try {
      const network = await start(client, pino({ level: 'warn' }, { write: (line) => problems.push(line) }));
      await network.ready;
      await network.stop();
    } finally {
      process.env['PATH'] = PATH;
    }
    t.same(problems, []);
  });

  await t.test('removal leaves nothing', async (t) => {
    await running.pop()!.stop();
    await removeNetwork(logger);
    t.notMatch(run('nft', 'list', 'tables'), /balsa/);
    t.notMatch(run('iptables-nft-save'), /BALSA/);
    t.notMatch(run('ip', 'link'), /balsa/);
    t.equal(run('ip', 'route', 'show', 'proto', '98'), '');
  });
}
