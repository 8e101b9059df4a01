import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { proxyServiceKey, traefikAlias } from '../../../daemon/apimachinery/balsa/ingress-service.ts';
import { encryptionSetting, publicKeyAnnotation } from '../../../daemon/apimachinery/balsa/network-encryption.ts';
import { routingAnnotation } from '../../../daemon/apimachinery/balsa/pod-network.ts';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { eventuallyWithin, slowness } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { loadNetlink } from '../../../daemon/netlink/netlink.ts';
import { keyFileOf } from '../../../daemon/network/wireguard/key.ts';
import { requireWireguard } from '../../../daemon/network/wireguard/wg.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { cni } from './lab/cni.ts';
import { Agent, run } from './lab/lab.ts';
import { beside, kernelHasWireguard, withOwnWireguardSockets } from './lab/wireguard.ts';

/** Two nodes on one link, with a pod each. Where the kernel has no WireGuard, wireguard-go stands in after the refusal is checked. */
const within = eventuallyWithin(120_000, 100);

const nodeObject = (name: string, number: number, ips: string[]) => ({
  metadata: { name },
  spec: { podCIDRs: [`10.244.${number}.0/24`, `fd00:10:244:${number}::/64`] },
  status: {
    addresses: ips.map((address) => ({ type: 'InternalIP', address })),
    conditions: [{ type: 'Ready', status: 'True' }],
  },
});

if (inPrivateNetwork(t, import.meta.url)) {
  const directory = temporaryDirectory(t);
  const processes: ChildProcess[] = [];
  t.teardown(() => {
    for (const one of processes) one.kill('SIGKILL');
  });
  const startAgent = async (name: string, namespace?: string) => {
    const agent = await Agent.startFor(t, name, namespace);
    await agent.listen(8080, 'TCP', '::');
    return agent;
  };

  // The test's own namespace is the switch, the default gateway and a client outside the cluster.
  run('ip', 'link', 'add', 'wire', 'type', 'bridge');
  run('ip', 'address', 'add', '192.0.2.254/24', 'dev', 'wire');
  run('ip', 'link', 'set', 'wire', 'up');
  const program = fileURLToPath(new URL('lab/node-data-plane.ts', import.meta.url));
  const nodes = ['a', 'b'].map((name, index) => {
    const ips = [`192.0.2.${index + 1}`, `2001:db8::${index + 1}`];
    const [namespace, dataDir] = [`bn-${name}`, path.join(directory, name)];
    const ip = (...args: string[]) => run('ip', '-n', namespace, ...args);
    run('ip', 'netns', 'add', namespace);
    run('ip', 'link', 'add', `to-${name}`, 'master', 'wire', 'type', 'veth', 'peer', 'eth0', 'netns', namespace);
    run('ip', 'link', 'set', `to-${name}`, 'up');
    ip('address', 'add', `${ips[0]}/24`, 'dev', 'eth0');
    ip('address', 'add', `${ips[1]}/64`, 'dev', 'eth0', 'nodad');
    for (const link of ['lo', 'eth0']) ip('link', 'set', link, 'up');
    ip('route', 'add', 'default', 'via', '192.0.2.254');
    const exec = (...command: string[]) => run('ip', 'netns', 'exec', namespace, ...command);
    exec('sh', '-c', 'echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter');
    exec('sh', '-c', 'echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad');
    const command = [process.execPath, ...process.execArgv, program, name, dataDir, ips.join()];
    const child = spawn('nsenter', [`--net=/run/netns/${namespace}`, ...withOwnWireguardSockets(command)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    processes.push(child);
    const object = nodeObject(name, index + 1, ips);
    return { name, namespace, dataDir, ips, ip, exec, child, object, problem: '' };
  });
  const [a, b] = nodes;
  await Promise.all(nodes.map(({ child }) => once(child, 'message')));
  const put = (resource, object, to = nodes, isDeleted = false) => {
    for (const { child } of to) child.send({ resource, object, isDeleted });
  };
  /** Whether each node is shown the other's changes. */
  let isRelaying = true;
  for (const node of nodes)
    node.child.on('message', (message) => {
      node.problem = message.problem ?? node.problem;
      if (message.node === undefined) return;
      node.object = message.node;
      if (isRelaying) put(resources.nodes, message.node, [node === a ? b : a]);
    });
  const setting = (encryption: string) => ({ metadata: encryptionSetting, data: { encryption } });
  const publicKeyOf = (node) => node.object.metadata.annotations?.[publicKeyAnnotation];
  const failureOf = (node) => node.object.status.conditions.find(({ type }) => type === 'NetworkUnavailable');
  const wg = (node, ...args: string[]) => run(...beside(node.child.pid, 'wg', ...args).flat());

  for (const node of nodes) put(resources.nodes, node.object, [node]);
  // Behind a router, and of a release that publishes no key.
  put(resources.nodes, nodeObject('old', 3, ['203.0.113.3']), [a]);
  await within('both have routes', () => nodes.every(({ ip }) => /10\.244\.[12]\.0\/24 via 192/.test(ip('route'))));
  // Until the direct paths of both families are checked, new pods get the MTU of VXLAN.
  const conflistOfB = path.join(b.dataDir, 'net.d/05-balsa.conflist');
  await within(
    'b has the full MTU',
    () => existsSync(conflistOfB) && readFileSync(conflistOfB, 'utf8').includes('"mtu": 1500'),
  );
  const addPod = async (node, name: string) => {
    const confDir = path.join(node.dataDir, 'net.d');
    await within('the CNI configuration is there', () => existsSync(path.join(confDir, '05-balsa.conflist')));
    run('ip', 'netns', 'add', name);
    run('ip', 'netns', 'exec', name, 'sh', '-c', 'echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad');
    const ips = cni(confDir, 'ADD', name, [], node.namespace).ips.map(({ address }) => address.split('/')[0]);
    return { agent: await startAgent(name, name), ips };
  };
  const [podA, podB, hostA, outside] = await Promise.all([
    addPod(a, 'secret-a'),
    addPod(b, 'secret-b'),
    startAgent('host-a', a.namespace),
    startAgent('outside'),
  ]);
  const metadata = { name: 'web', namespace: 'default' };
  put(resources.services, {
    metadata,
    spec: { type: 'NodePort', clusterIP: '10.96.0.9', ports: [{ port: 80, nodePort: 30080, protocol: 'TCP' }] },
  });
  put(resources.endpointslices, {
    metadata: { ...metadata, labels: { 'kubernetes.io/service-name': 'web' } },
    addressType: 'IPv4',
    ports: [{ port: 8080, protocol: 'TCP' }],
    endpoints: [{ addresses: [podB.ips[0]], conditions: { ready: true }, nodeName: 'b' }],
  });

  const quickly = { timeout: 300 * slowness };
  const reaches = (from: Agent, host: string, port = 8080, options = {}) =>
    within(`${from.name} reaches ${host}:${port}`, async () => {
      const reply = await from.request(host, port, { timeout: 1000 * slowness, ...options });
      return reply.name !== undefined && reply;
    });
  /** Every way from node a, or through it, to the pod on node b. */
  const everyWay = async () => [
    await reaches(podA.agent, podB.ips[0]),
    await reaches(podA.agent, podB.ips[1]),
    await reaches(podA.agent, '10.96.0.9', 80),
    await reaches(hostA, podB.ips[0]),
    await reaches(hostA, podB.ips[1]),
    await reaches(hostA, podB.ips[0], 8080, { localAddress: a.ips[0] }),
    await reaches(hostA, '10.96.0.9', 80),
    await reaches(outside, a.ips[0], 30080),
  ];
  /** What tcpdump sees a node send meanwhile, with the packets' text; with `inout`, also what it is sent. */
  async function capture(node, during: () => Promise<unknown>, direction = 'in'): Promise<string> {
    const options = `-i to-${node.name} -Q ${direction} -lnA -s 512 --immediate-mode -Z root`;
    const tcpdump = spawn('tcpdump', options.split(' '));
    processes.push(tcpdump);
    let text = '';
    for (const output of [tcpdump.stdout, tcpdump.stderr]) output.on('data', (chunk) => (text += chunk));
    await within('tcpdump listens', () => text.includes('listening on'));
    await during();
    // Packets are printed in order: after this one, nothing is missing.
    await within('tcpdump has caught up', async () => {
      await outside.request(node.ips[0], 9, quickly);
      return text.includes(`${node.ips[0]}.9 >`);
    });
    tcpdump.kill();
    return text;
  }
  const podPackets = /secret-b|IP6? .*(10\.244\.\d+\.\d+|fd00:10:244:\S+)\.\d+[ :]/;

  const runningPod = (name: string, nodeName: string, ips: string[]) =>
    pod(
      name,
      { nodeName },
      { labels: { app: name } },
      { phase: 'Running', podIP: ips[0], podIPs: ips.map((ip) => ({ ip })) },
    );
  const system = { 'kubernetes.io/metadata.name': 'kube-system' };
  put(resources.namespaces, { metadata: { name: 'default' } });
  put(resources.namespaces, { metadata: { name: 'kube-system', labels: system } });
  put(resources.pods, runningPod('a', 'a', podA.ips));
  put(resources.pods, runningPod('b', 'b', podB.ips));
  put(resources.services, {
    metadata: { ...proxyServiceKey, annotations: { [traefikAlias.key]: traefikAlias.value } },
    spec: { clusterIP: 'None' },
  });

  /** Node a's host stands for its Ingress proxy, which has the same source in a tunnel. */
  async function admitsProxyAlone(t): Promise<void> {
    const policyFor = (peer: object) => ({ metadata, spec: { podSelector: {}, ingress: [{ from: [peer] }] } });
    const clients = [outside, podA.agent, hostA];
    put(resources.networkpolicies, policyFor({ namespaceSelector: { matchLabels: system } }));
    await within('the policy is in the kernel', () => b.exec('nft', 'list', 'tables').includes('ip balsa-policy'));
    t.equal((await reaches(hostA, podB.ips[0])).client, '10.244.1.0');
    t.equal((await reaches(hostA, '10.96.0.9', 80)).client, '10.244.1.0');
    const replies = await Promise.all(clients.map((client) => client.request(a.ips[0], 30080, quickly)));
    t.same(replies, Array(3).fill({ error: 'timeout' }), 'no client of the node port is admitted');
    put(resources.networkpolicies, policyFor({ ipBlock: { cidr: `${a.ips[0]}/32` } }));
    for (const client of clients)
      t.equal((await reaches(client, a.ips[0], 30080)).client, '10.244.1.1', "the node's address admits them");
    put(resources.networkpolicies, policyFor({}), nodes, true);
    await within('the policy is gone', () => !b.exec('nft', 'list', 'tables').includes('balsa-policy'));
  }

  await t.test('without encryption, the wire shows what pods say', async (t) => {
    const seen = await capture(b, everyWay);
    t.match(seen, 'secret-b');
    t.match(seen, /IP6 fd00:10:244:2::2\.8080 /);
    t.match(a.ip('route'), /10\.244\.3\.0\/24 .*balsa-vxlan/);
  });

  await t.test("over VXLAN, a policy that admits the Ingress proxy admits no node port's clients", async (t) => {
    isRelaying = false;
    // Each node sees a report of the other that asks for VXLAN.
    const annotations = { [routingAnnotation]: JSON.stringify({ mode: 'vxlan', subnets: [], reached: [] }) };
    for (const [one, other] of [nodes, [b, a]])
      put(resources.nodes, { ...one.object, metadata: { ...one.object.metadata, annotations } }, [other]);
    const source = async () => (await reaches(outside, a.ips[0], 30080)).client;
    await within("clients come from the pods' gateway", async () => (await source()) === '10.244.1.1');
    await admitsProxyAlone(t);
    isRelaying = true;
    put(resources.nodes, a.object, [b]);
    put(resources.nodes, b.object, [a]);
  });

  await t.test('a node that is alone in encrypting sends and takes no plain text', async (t) => {
    put(resources.configmaps, setting('wireguard'), [a]);
    await within('it has acted', () => a.problem !== '');
    const seen = await capture(a, async () => {
      for (const ip of podB.ips) t.ok((await podA.agent.request(ip, 8080, quickly)).error);
      t.ok((await hostA.request(podB.ips[0], 8080, quickly)).error);
      t.ok((await podA.agent.request('10.244.3.9', 8080, quickly)).error);
    });
    t.notMatch(seen, podPackets);
    t.ok((await podB.agent.request(podA.ips[0], 8080, quickly)).error);
    t.equal((await reaches(hostA, podA.ips[0])).name, 'secret-a', 'its own pods still work');
  });

  await t.test('a host without WireGuard says so', async (t) => {
    put(resources.configmaps, setting('wireguard'), [b]);
    if (kernelHasWireguard()) {
      await requireWireguard(loadNetlink());
      t.notMatch(run('ip', 'link'), 'balsa-wg', 'the check leaves no link');
      return;
    }
    await t.rejects(requireWireguard(loadNetlink()), /this kernel has no WireGuard: run modprobe/);
    for (const node of nodes) {
      const condition = await within('the Node has the condition', () => failureOf(node));
      t.match(condition, { status: 'True', message: /this node cannot: this kernel has no WireGuard/ });
      t.equal(publicKeyOf(node), undefined);
      processes.push(spawn(...beside(node.child.pid, 'wireguard-go', '-f', 'balsa-wg'), { stdio: 'ignore' }));
    }
  });

  await t.test('with encryption, every way works and the wire shows only WireGuard', async (t) => {
    await within('both have a key', () => nodes.every((node) => publicKeyOf(node) && !failureOf(node)));
    let replies = [];
    const seen = await capture(b, async () => (replies = await everyWay()), 'inout');
    t.notMatch(seen, podPackets);
    t.match(seen, 'IP 192.0.2.1.51871 > 192.0.2.2.51871: UDP');
    t.same(new Set(replies.map(({ name }) => name)), new Set(['secret-b']));
    const host = '10.244.1.0';
    t.same(
      replies.map(({ client }) => client),
      [...podA.ips, podA.ips[0], host, 'fd00:10:244:1::', host, host, '10.244.1.1'],
    );
    t.equal((await reaches(podB.agent, a.ips[0])).client, b.ips[0], "a pod reaches another node's own address");
    t.equal(wg(a, 'show', 'balsa-wg', 'public-key').trim(), publicKeyOf(a));
    t.equal(statSync(keyFileOf(a.dataDir)).mode & 0o777, 0o600);
    t.notMatch(a.ip('link'), 'balsa-vxlan');
    t.ok(await within('the node without a key is named', () => /^pod traffic with old is blocked/.test(a.problem)));
  });

  await t.test('MTU', async (t) => {
    t.match(a.ip('link', 'show', 'balsa-wg'), 'mtu 1420');
    t.match(readFileSync(path.join(a.dataDir, 'net.d/05-balsa.conflist'), 'utf8'), '"mtu": 1420');
    t.match(run('ip', '-n', 'secret-b', 'link', 'show', 'eth0'), 'mtu 1500');
    await podB.agent.listen(8081, 'TCP', '::', 200_000);
    for (const ip of podB.ips)
      t.equal((await podA.agent.request(ip, 8081)).padding?.length, 200_000, 'older pods send full packets');
  });

  await t.test('NetworkPolicy holds inside the tunnel', async (t) => {
    const [from, to] = ['a', 'b'].map((app) => ({ podSelector: { matchLabels: { app } } }));
    const policy = { metadata, spec: { ...to, policyTypes: ['Ingress'], ingress: [{ from: [from] }] } };
    put(resources.networkpolicies, policy);
    await within('the policy is in the kernel', () => b.exec('nft', 'list', 'tables').includes('ip6 balsa-policy'));
    for (const ip of podB.ips) {
      t.equal((await reaches(podA.agent, ip)).name, 'secret-b');
      t.equal((await hostA.request(ip, 8080, quickly)).error, 'timeout');
    }
    put(resources.networkpolicies, policy, nodes, true);
  });

  await t.test('with encryption, a policy that admits the Ingress proxy admits no other client', async (t) => {
    await admitsProxyAlone(t);
    run('ip', 'route', 'add', '10.244.2.0/24', 'via', a.ips[0]);
    t.equal(
      (await reaches(outside, podB.ips[0])).client,
      '10.244.1.1',
      'nor a trusted one with a route through the node',
    );
  });

  await t.test('without its route, nothing leaves by the default route; all is restored', async (t) => {
    a.child.kill('SIGSTOP');
    a.ip('route', 'delete', '10.244.2.0/24');
    const seen = await capture(a, async () => t.ok((await podA.agent.request(podB.ips[0], 8080, quickly)).error));
    t.notMatch(seen, podPackets);
    a.exec('nft', 'delete', 'table', 'ip', 'balsa-wireguard');
    wg(a, 'set', 'balsa-wg', 'peer', publicKeyOf(b), 'remove');
    a.child.kill('SIGCONT');
    t.equal((await reaches(podA.agent, podB.ips[0])).name, 'secret-b');
    const table = await within('the table is back', () => a.exec('nft', 'list', 'table', 'ip', 'balsa-wireguard'));
    t.match(table, 'oifname != "balsa-wg" drop');
  });

  await t.test("the host's firewall lets the peers through", async (t) => {
    a.exec('iptables-nft', '-P', 'INPUT', 'ACCEPT');
    const rule = /-s 192\.0\.2\.2\/32 -p udp -m udp --dport 51871 .*ACCEPT/;
    t.ok(await within('the rule is there', () => rule.test(a.exec('iptables-nft', '-S'))));
  });

  await t.test("a removed node's key is dropped, as after a lost disk", async (t) => {
    const isPeer = () => wg(a, 'show', 'balsa-wg', 'peers').includes(publicKeyOf(b));
    t.ok(isPeer());
    put(resources.nodes, b.object, [a], true);
    t.ok(await within('the key is gone', () => !isPeer()));
    put(resources.nodes, b.object, [a]);
    await within('the node is back', isPeer);
  });

  await t.test('only the value none turns it off', async (t) => {
    put(resources.configmaps, setting('wireguard'), nodes, true);
    put(resources.nodes, nodeObject('later', 4, ['203.0.113.4']), [a]);
    t.ok(await within('it still encrypts', () => /^pod traffic with later, old is blocked/.test(a.problem)));
    put(resources.configmaps, setting('none'));
    await within('the keys are withdrawn', () => nodes.every((node) => publicKeyOf(node) === undefined));
    t.equal((await everyWay()).length, 8);
    for (const node of nodes) {
      t.notMatch(node.ip('link') + node.exec('nft', 'list', 'tables'), /balsa-wg|balsa-wireguard/);
      t.notOk(existsSync(keyFileOf(node.dataDir)));
    }
  });
}
