// What the proxy does with the judge's verdicts, in each mode. The namespace of pod2 stands for the node `far`: it has
// that node's pod and the node's own address. pod1 is a replica on this node, and pod0 a client.
import { pino } from 'pino';
import type { Test } from 'tap';
import { routingAnnotation } from '../../../../daemon/apimachinery/balsa/pod-network.ts';
import type { ServiceSpec } from '../../../../daemon/apimachinery/types/core-v1.ts';
import type { Endpoint } from '../../../../daemon/apimachinery/types/discovery-v1.ts';
import { endpointslices, nodes, services } from '../../../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../../../daemon/client/testing/fake-client.ts';
import { ManualReachability } from '../../../../daemon/client/testing/manual-reachability.ts';
import { isIpv6 } from '../../../../daemon/lib/ip.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { loadNetlink } from '../../../../daemon/netlink/netlink.ts';
import { removeGuardTable, writeGuardTable } from '../../../../daemon/network/wireguard/guard-table.ts';
import { fastFailoverAnnotation } from '../../../../daemon/node-loss/rules/fast-failover-annotation.ts';
import type { ProxyMode } from '../../../../daemon/proxy/backends.ts';
import { removeProxyRules, startProxy } from '../../../../daemon/proxy/proxy.ts';
import { type Agent, Lab, nodeIp, nodeIp6, podCidr, podCidr6, run } from './lab.ts';

const logger = pino({ level: process.env['BALSA_LOG_LEVEL'] ?? 'warn' }, pino.destination(2));
const [port, sshPort] = [8500, 8522];
const farHost = '203.0.113.2';
const [only, only6, onHost, replicated, sticky] = [
  '10.96.7.1',
  'fd00:10:96::71',
  '10.96.7.2',
  '10.96.7.3',
  '10.96.7.4',
];
const balancer = '198.51.100.7';

const podAt = (address: string, nodeName: string): Endpoint => ({
  addresses: [address],
  nodeName,
  targetRef: { kind: 'Pod' },
});
const nearPod = podAt(Lab.podIp(1), 'here');
const farPod = podAt(Lab.podIp(2), 'far');

const onFar = (...command: string[]) => run('ip', 'netns', 'exec', 'bn-pod2', ...command);
const cut = () =>
  onFar('nft', 'table inet cut { chain in { type filter hook input priority 0; meta l4proto tcp drop; }; }');
const mend = () => onFar('nft', 'flush ruleset');

class Cluster {
  readonly client = new FakeClient();
  readonly judge = new ManualReachability();

  static async start(t: Test, backend: ProxyMode, { keepsConnections = false } = {}): Promise<Cluster> {
    const cluster = new Cluster();
    const { client, judge: reachability } = cluster;
    client.seed(nodes, { metadata: { name: 'here', annotations: { [routingAnnotation]: '{}' } }, spec: {} });
    client.seed(nodes, {
      metadata: { name: 'far' },
      spec: { podCIDRs: [`${Lab.podIp(2)}/32`, `${Lab.podIp6(2)}/128`] },
      status: { addresses: [{ type: 'InternalIP', address: farHost }] },
    });
    cluster.serve(only, [farPod], { ports: [{ port, nodePort: 30_700 }], externalIPs: [balancer] });
    cluster.serve(only6, [podAt(Lab.podIp6(2), 'far')], { ports: [{ port, nodePort: 30_700 }] });
    cluster.serve(onHost, [podAt(farHost, 'far')]);
    cluster.serve(replicated, [nearPod, farPod]);
    cluster.serve(sticky, [farPod], { sessionAffinity: 'ClientIP' });

    const node = { nodeName: 'here', nodeIps: [nodeIp, nodeIp6], clusterPodCidr: `${podCidr},${podCidr6}` };
    const proxy = await startProxy({
      ...node,
      client,
      backend,
      reachability,
      keepsConnections,
      health: null,
      metricsServer: null,
      logger,
    });
    t.teardown(async () => {
      mend();
      await proxy.stop();
      await removeProxyRules(logger);
    });
    await proxy.synced;
    return cluster;
  }

  serve(clusterIP: string, endpoints: Endpoint[], spec?: ServiceSpec): void {
    this.client.seed(services, { metadata: metadataOf(clusterIP), spec: { clusterIP, ports: [{ port }], ...spec } });
    this.setEndpoints(clusterIP, endpoints);
  }

  setEndpoints(clusterIp: string, endpoints: Endpoint[]): void {
    const addressType = isIpv6(clusterIp) ? 'IPv6' : 'IPv4';
    const metadata = { ...metadataOf(clusterIp), annotations: { [fastFailoverAnnotation]: 'true' } };
    this.client.seed(endpointslices, { metadata, addressType, ports: [{ port }], endpoints });
  }
}

function metadataOf(clusterIp: string) {
  const name = `s${clusterIp.replaceAll(/\W/g, '')}`;
  return { namespace: 'default', name, labels: { 'kubernetes.io/service-name': name } };
}

const servedBy = (client: Agent, address: string, ...names: string[]) =>
  eventually(
    `${address} leads to ${names}`,
    async () => `${await client.whoAnswers(address, port, 24)}` === `${names}`,
  );

async function steersNewConnections(t: Test, { pods: [pod] }: Lab, cluster: Cluster): Promise<void> {
  await pod!.request(sticky, port, { keepAs: 'kept' });
  cluster.setEndpoints(sticky, [nearPod, farPod]);
  // As an endpoint of `kubernetes`, it names no node.
  cluster.setEndpoints(onHost, [nearPod, { addresses: [farHost] }]);
  await servedBy(pod!, onHost, 'pod1', 'pod2');

  cluster.judge.set({ far: { silence: 'suspected', part: 'pod-network' } });
  await servedBy(pod!, replicated, 'pod1');
  await servedBy(pod!, sticky, 'pod1');
  t.same(await pod!.whoAnswers(onHost, port), ['pod1', 'pod2'], "the host's network is not concerned");
  t.same(await pod!.whoAnswers(only, port, 2), ['pod2'], 'the last endpoint stays');

  cluster.judge.set({ far: { silence: 'suspected', part: 'machine' } });
  await servedBy(pod!, onHost, 'pod1');
  t.has(await pod!.askAgain('kept'), { name: 'pod2' }, 'a suspicion resets nothing');

  cluster.judge.set({});
  await servedBy(pod!, replicated, 'pod1', 'pod2');
}

async function movesPendingSyns(t: Test, { pods: [pod] }: Lab, cluster: Cluster): Promise<void> {
  const stuckAt = (address: string) =>
    eventually('a SYN to the far pod', async () =>
      (await loadNetlink().conntrackList('ip', 6)).some(
        ({ original, reply, tcpState }) =>
          tcpState === 1 && original.destination === address && reply.source === Lab.podIp(2),
      ),
    );
  cut();
  const answers = pod!.whoAnswers(replicated, port, 30, { timeout: 40_000 });
  await stuckAt(replicated);
  cluster.judge.set({ far: { silence: 'suspected', part: 'machine' } });
  t.same(await answers, ['pod1']);

  const answer = pod!.request(only, port, { timeout: 20_000 });
  await stuckAt(only);
  cluster.setEndpoints(only, [nearPod, farPod]);
  t.has(await answer, { name: 'pod1' }, 'also to the replacement of an only replica');
}

async function resetsKeptConnections(t: Test, { node, outside, pods: [pod] }: Lab, cluster: Cluster): Promise<void> {
  const ways = (clients: Agent[], hosts: string[], toPort = port) =>
    clients.flatMap((client) => hosts.map((host) => ({ client, host, toPort })));
  const all = [pod!, node, outside];
  const toPods = [
    ...ways(all, [only, only6, balancer, sticky]),
    ...ways(all, [nodeIp, nodeIp6], 30_700),
    ...ways([pod!, node], [Lab.podIp(2), Lab.podIp6(2)]),
  ];
  const toHost = [...ways(all, [onHost]), ...ways([node], [farHost])];
  const areReset = (kept: typeof toPods) =>
    Promise.all(
      kept.map(async ({ client, host }) =>
        t.same(await client.waitSilently(host), { error: 'ECONNRESET' }, `${client.name} to ${host}`),
      ),
    );
  for (const { client, host, toPort } of [...toPods, ...toHost]) await client.request(host, toPort, { keepAs: host });
  await pod!.request(only, port, { keepAs: 'sending' });
  await pod!.request(onHost, port, { keepAs: 'host network' });
  await pod!.request(Lab.podIp(1), port, { keepAs: 'bystander' });
  await node.request(farHost, sshPort, { keepAs: 'ssh' });

  cut();
  const unanswered = pod!.askAgain('sending');
  cluster.judge.set({ far: { silence: 'lost', part: 'pod-network' } });
  await servedBy(pod!, replicated, 'pod1');
  cluster.setEndpoints(only, [farPod, nearPod]);
  cluster.setEndpoints(only6, [podAt(Lab.podIp6(2), 'far'), podAt(Lab.podIp6(1), 'here')]);
  cluster.setEndpoints(onHost, [podAt(farHost, 'far'), podAt(Lab.podIp(0), 'here')]);
  // The far pod leaves its slice, which now claims the near pod for the far node.
  cluster.setEndpoints(sticky, [{ ...nearPod, nodeName: 'far' }, podAt(Lab.podIp(0), 'here')]);
  await areReset(toPods);
  t.same(await unanswered, { error: 'ECONNRESET' });
  mend();
  t.has(await pod!.askAgain('host network'), { name: 'pod2' });

  cut();
  cluster.judge.set({ far: { silence: 'lost', part: 'machine' } });
  await areReset(toHost);
  mend();
  t.has(await node.askAgain('ssh'), { name: 'pod2' }, "the hosts' own connections stay");
  t.has(await pod!.askAgain('bystander'), { name: 'pod1' }, "a slice cannot have another's connections reset");

  cluster.judge.set({});
  await eventually('the table is removed', () => !run('nft', 'list', 'tables').includes('balsa-resets'));
}

async function sparesOnlyEndpoint(t: Test, { pods: [pod] }: Lab, cluster: Cluster): Promise<void> {
  for (const keepAs of ['only', 'waiting']) await pod!.request(only, port, { keepAs });
  await pod!.request(Lab.podIp(2), port, { keepAs: 'direct' });
  cluster.setEndpoints(replicated, [farPod]);
  await servedBy(pod!, replicated, 'pod2');
  await pod!.request(replicated, port, { keepAs: 'replicated' });
  cluster.setEndpoints(replicated, [farPod, nearPod]);

  cut();
  cluster.judge.set({ far: { silence: 'lost', part: 'machine' } });
  t.same(await pod!.waitSilently('replicated'), { error: 'ECONNRESET' });
  mend();
  for (const kept of ['only', 'direct']) t.has(await pod!.askAgain(kept), { name: 'pod2' }, kept);

  cut();
  cluster.setEndpoints(only, []);
  await eventually(
    'the pod has left',
    async () => (await pod!.request(only, port, { timeout: 200 })).error === 'ECONNREFUSED',
  );
  cluster.setEndpoints(only, [nearPod]);
  t.same(await pod!.waitSilently('waiting'), { error: 'ECONNRESET' }, 'the reset comes when its replacement is Ready');
}

async function followsNodesThatMatter(t: Test, cluster: Cluster): Promise<void> {
  t.same(cluster.judge.followed, ['far']);
  for (const clusterIp of [only, only6, replicated, sticky]) cluster.setEndpoints(clusterIp, []);
  cluster.setEndpoints(onHost, [{ addresses: [farHost] }]);
  await eventually('no node is followed', () => cluster.judge.followed.length === 0);

  run('ip', 'link', 'add', 'veth1234', 'type', 'veth');
  await eventually("the first pod's API server is followed", () => cluster.judge.followed.includes('far'));
  run('ip', 'link', 'delete', 'veth1234');
}

export async function failoverContract(t: Test, lab: Lab, modes: readonly ProxyMode[]): Promise<void> {
  onFar('ip', 'address', 'add', farHost, 'dev', 'eth0');
  run('ip', 'route', 'add', farHost, 'dev', 'pod2');
  for (const pod of lab.pods) for (const one of [port, sshPort]) await pod.listenAndKeepOpen(one);

  const cases = {
    'new connections avoid a suspected node': steersNewConnections,
    'a retransmitted SYN finds another replica': movesPendingSyns,
    'connections to a lost node are reset, though their clients send nothing': resetsKeptConnections,
  };
  for (const mode of modes)
    for (const [name, check] of Object.entries(cases))
      await t.test(`${mode}: ${name}`, async (t) => check(t, lab, await Cluster.start(t, mode)));
  await t.test('a connection is reset only once its client has somewhere else to go', async (t) =>
    sparesOnlyEndpoint(t, lab, await Cluster.start(t, modes[0]!)),
  );
  await t.test('without fast-failover, a connection outlasts the loss of its node', async (t) => {
    const cluster = await Cluster.start(t, modes[0]!, { keepsConnections: true });
    const pod = lab.pods[0]!;
    await pod.request(only, port, { keepAs: 'patient' });
    cluster.setEndpoints(only, [farPod, nearPod]);
    cluster.judge.set({ far: { silence: 'lost', part: 'machine' } });
    await servedBy(pod, replicated, 'pod1');
    t.has(await pod.askAgain('patient'), { name: 'pod2' });
  });
  await t.test("WireGuard's guard lets a reset reach the host", async (t) => {
    const cluster = await Cluster.start(t, modes[0]!);
    for (const clusterIp of [only, sticky]) cluster.setEndpoints(clusterIp, [farPod, nearPod]);
    await lab.node.request(Lab.podIp(2), port, { keepAs: 'guarded' });
    await writeGuardTable(loadNetlink(), [podCidr], ['10.244.0.0/30']);
    cluster.judge.set({ far: { silence: 'lost', part: 'machine' } });
    t.same(await lab.node.waitSilently('guarded'), { error: 'ECONNRESET' });
    await removeGuardTable(loadNetlink());
  });
  await t.test('a node without pods follows only the nodes of pods', async (t) =>
    followsNodesThatMatter(t, await Cluster.start(t, modes[0]!)),
  );
}
