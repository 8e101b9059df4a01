import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import path, { join } from 'node:path';
import t from 'tap';
import { routingAnnotation } from '../../../daemon/apimachinery/balsa/pod-network.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { cni } from './lab/cni.ts';
import { Agent, run } from './lab/lab.ts';

/** `near` shares a link with `first`; `far` is behind a router. */
const nodes = [
  { name: 'first', ip: '192.0.2.1', gateway: '192.0.2.254', podCidr: '10.244.1.0/24', link: 'one' },
  { name: 'near', ip: '192.0.2.2', gateway: '192.0.2.254', podCidr: '10.244.2.0/24', link: 'one' },
  { name: 'far', ip: '203.0.113.3', gateway: '203.0.113.254', podCidr: '10.244.3.0/24', link: 'two' },
] as const;

const routingReport = (gateway: string): string =>
  JSON.stringify({ mode: 'direct', subnets: [`${gateway}/24`], reached: [], hasGuard: true });

const sh = (namespace: string, script: string): string => run('ip', 'netns', 'exec', namespace, 'sh', '-ec', script);

/** Counts the datagrams to port 7 that arrive in a namespace, because a forged source gets no answer in any case. */
function countArrivals(namespace: string): () => number {
  sh(namespace, `nft 'table ip count { chain in { type filter hook input priority 500; udp dport 7 counter; }; }'`);
  return () => Number(/packets (\d+)/.exec(sh(namespace, 'nft list table ip count'))![1]);
}

if (inPrivateNetwork(t, import.meta.url)) {
  const directory = temporaryDirectory(t);
  const processes: ChildProcess[] = [];

  // The test's own namespace is the router between two links.
  run('sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward');
  for (const [link, address] of Object.entries({ one: '192.0.2.254/24', two: '203.0.113.254/24' })) {
    run('ip', 'link', 'add', link, 'type', 'bridge');
    run('ip', 'address', 'add', address, 'dev', link);
    run('ip', 'link', 'set', link, 'up');
  }
  const objects = nodes.map(({ name, ip, gateway, podCidr }) => ({
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, annotations: { [routingAnnotation]: routingReport(gateway) } },
    spec: { podCIDR: podCidr, podCIDRs: [podCidr] },
    status: { addresses: [{ type: 'InternalIP', address: ip }] },
  }));
  const program = join(import.meta.dirname, 'lab/node-network.ts');
  for (const { name, ip, gateway, link } of nodes) {
    const namespace = `bn-${name}`;
    run('ip', 'netns', 'add', namespace);
    run('ip', 'link', 'add', name, 'master', link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    run('ip', 'link', 'set', name, 'up');
    run('ip', '-n', namespace, 'link', 'set', 'lo', 'up');
    // The kernel prefers a link's first address as a source, and that is not the node's.
    if (name === 'near') run('ip', '-n', namespace, 'address', 'add', '192.0.2.22/24', 'dev', 'eth0');
    run('ip', '-n', namespace, 'address', 'add', `${ip}/24`, 'dev', 'eth0');
    run('ip', '-n', namespace, 'link', 'set', 'eth0', 'up');
    run('ip', '-n', namespace, 'route', 'add', 'default', 'via', gateway);
    const args = [program, JSON.stringify(objects), name, path.join(directory, name)];
    const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, ...process.execArgv, ...args], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    processes.push(child);
    t.teardown(() => void child.kill('SIGKILL'));
  }
  await Promise.all(processes.map((one) => once(one, 'message')));

  const pods = await Promise.all(
    nodes.map(async ({ name }) => {
      const namespace = `bn-pod-${name}`;
      run('ip', 'netns', 'add', namespace);
      run('ip', '-n', namespace, 'link', 'set', 'lo', 'up');
      const { ips } = cni(path.join(directory, name, 'net.d'), 'ADD', namespace, [], `bn-${name}`);
      const agent = await Agent.startFor(t, name, namespace);
      await agent.listen(8080, 'TCP', '::');
      return { agent, ip: ips[0]!.address.split('/')[0]! };
    }),
  );

  // A machine on the link of `first`, which is no node.
  run('ip', 'netns', 'add', 'bn-stranger');
  run('ip', 'link', 'add', 'stranger', 'up', 'master', 'one', 'type', 'veth', 'peer', 'eth0', 'netns', 'bn-stranger');
  sh(
    'bn-stranger',
    'ip link set lo up; ip link set eth0 up; ip address add 192.0.2.9/24 dev eth0; ip route add 10.244.0.0/16 via 192.0.2.1',
  );
  const stranger = await Agent.startFor(t, 'stranger', 'bn-stranger');
  const target = pods[0]!;
  const arrivals = { pod: countArrivals('bn-pod-first'), node: countArrivals('bn-first') };
  const send = (agent: Agent, to: string, localAddress?: string) =>
    agent.request(to, 7, { protocol: 'UDP', timeout: 300, ...(localAddress && { localAddress }) });

  await t.test('every pod reaches every pod under its own address', async (t) => {
    for (const from of pods) {
      for (const to of pods) {
        const reply = await from.agent.request(to.ip, 8080);
        t.same([reply.name, reply.client], [to.agent.name, from.ip], `${from.agent.name} to ${to.agent.name}`);
      }
    }
  });

  await t.test('nodes reach pods of other nodes, and pods other nodes', async (t) => {
    const node = await Agent.startFor(t, 'node', 'bn-first');
    await node.listen(9000, 'TCP', '0.0.0.0');
    for (const to of pods) t.equal((await node.request(to.ip, 8080)).name, to.agent.name);
    for (const from of pods) {
      const reply = await from.agent.request('192.0.2.1', 9000);
      // Routers need not know pods: across one, a pod comes under its node's address.
      t.same([reply.name, reply.client], ['node', from.agent.name === 'far' ? '203.0.113.3' : from.ip]);
    }
  });

  await t.test('the way is direct on one link and a tunnel across the router', async (t) => {
    t.match(run('ip', '-n', 'bn-first', 'route', 'get', '10.244.2.9'), /via 192\.0\.2\.2 dev eth0/);
    t.match(run('ip', '-n', 'bn-first', 'route', 'get', '10.244.3.9'), /dev balsa-vxlan/);
    t.match(run('ip', '-n', 'bn-pod-far', 'link', 'show', 'eth0'), /mtu 1450/);
  });

  await t.test('a node with several addresses reaches pods under its node address', async (t) => {
    const node = await Agent.startFor(t, 'node', 'bn-near');
    t.has(await node.request(pods[0]!.ip, 8080), { name: 'first', client: '192.0.2.2' });
  });

  await t.test('a neighbour reaches no pod, under its own address or a forged one', async (t) => {
    t.same(await stranger.request(target.ip, 8080, { timeout: 300 }), { error: 'timeout' });

    const forged = { 'a local pod': '10.244.1.77', 'a pod behind the tunnel': '10.244.3.77', 'no pod': '10.244.99.1' };
    for (const [whose, address] of Object.entries(forged)) {
      sh('bn-stranger', `ip address add ${address} dev lo`);
      await send(stranger, target.ip, address);
      t.equal(arrivals.pod(), 0, `the address of ${whose}`);
    }

    await send(pods[1]!.agent, target.ip);
    t.equal(arrivals.pod(), 1, "another pod's datagram is counted");
  });

  await t.test(
    "a neighbour does not reach the node's addresses among the pods, nor the node under a pod's",
    async (t) => {
      await send(stranger, '10.244.1.1');
      await send(stranger, '192.0.2.1', '10.244.3.77');
      t.equal(arrivals.node(), 0);

      await send(stranger, '192.0.2.1');
      t.equal(arrivals.node(), 1, 'its own address stays open');
    },
  );

  await t.test('a neighbour does not reach a port that is published on loopback only', async (t) => {
    const localnet = 'echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet';
    const rule = `tcp dport 8081 dnat to ${target.ip}:8080`;
    sh(
      'bn-first',
      `${localnet}; nft 'table ip published { chain in { type nat hook prerouting priority -100; ${rule}; }; }'`,
    );
    sh('bn-stranger', `${localnet}; ip route replace 127.0.0.9 via 192.0.2.1 src 192.0.2.9 table local`);

    t.has(await stranger.request('192.0.2.1', 8081), { name: 'first' }, 'the rule publishes the pod');
    t.same(await stranger.request('127.0.0.9', 8081, { timeout: 300 }), { error: 'timeout' });
  });

  await t.test('only nodes send into the VXLAN tunnel', async (t) => {
    const mac = /link\/ether (\S+)/.exec(sh('bn-first', 'ip link show balsa-vxlan'))![1];
    const tunnel = `ip link add tunnel up type vxlan id 1 dstport 8472 remote 192.0.2.1
      ip route replace ${target.ip} dev tunnel; ip neighbour add ${target.ip} lladdr ${mac} dev tunnel`;
    const before = arrivals.pod();

    // The pod's packets would be masqueraded as those of its node.
    for (const [namespace, agent] of [
      ['bn-stranger', stranger],
      ['bn-pod-far', pods[2]!.agent],
    ] as const) {
      sh(namespace, tunnel);
      await send(agent, target.ip, agent === stranger ? '10.244.3.77' : undefined);
      sh(namespace, 'ip link delete tunnel');
      t.equal(arrivals.pod(), before, namespace);
    }
  });

  await t.test('the guard returns after the rules are flushed', async (t) => {
    sh('bn-first', 'nft flush ruleset');
    await eventually('the table is back', async () => sh('bn-first', 'nft list tables').includes('balsa-network'));
    t.same(await stranger.request(target.ip, 8080, { timeout: 300 }), { error: 'timeout' });
    t.has(await pods[1]!.agent.request(target.ip, 8080), { name: 'first' });
  });
}
