import { pino } from 'pino';
import t from 'tap';
import { routingAnnotation } from '../../apimachinery/balsa/pod-network.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { parsePrefix } from '../../lib/ip.ts';
import { nodeMetrics } from '../../lib/metrics/metrics.ts';
import { until } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { ReachabilityJudge } from '../../node-loss/reachability/judge.ts';
import { DirectProbes } from './direct-probes.ts';
import { findingsOn } from './node-writer.ts';
import { losesLargePackets, pathsToCheck } from './path-checks.ts';
import { PathMonitor } from './path-monitor.ts';
import { peersOf } from './peers.ts';
import { firstRoutingReport, hasReached, reachedFields } from './routing-report.ts';

const subnets = ['192.0.2.0/24'];
const uplinkOn = (cidrs = subnets) => ({ index: 2, name: 'eth0', mtu: 1500, onLink: cidrs.map(parsePrefix) });

/** `report`: fields of its routing report, or the annotation's text. */
function reportingNode(n: number, report: object | string | null = {}, ready = 'True') {
  const text =
    typeof report === 'string'
      ? report
      : JSON.stringify({ mode: 'auto', subnets, reached: ['10.244.1.0/24', '10.244.2.0/24'], ...report });
  return {
    metadata: { name: `n${n}`, annotations: report === null ? {} : { [routingAnnotation]: text } },
    spec: { podCIDRs: [`10.244.${n}.0/24`] },
    status: {
      addresses: [{ type: 'InternalIP', address: `192.0.2.${n}` }],
      conditions: [{ type: 'Ready', status: ready }],
    },
  };
}

const failed = { reached: [] };
const many = Array.from({ length: 40 }, (_, i) => reportingNode(10 + i));

t.test('both nodes of a pair choose the same route', async (t) => {
  for (const [what, a, b, route] of [
    ['both probes pass', {}, {}, 'direct'],
    ['one has just registered', failed, firstRoutingReport('auto')[routingAnnotation], 'vxlan'],
    ['neither has passed', failed, failed, 'vxlan'],
    ['one fails, as when the other node is down', failed, {}, 'direct'],
    ['only one has the other on its subnet', {}, { subnets: [] }, 'vxlan'],
    ['VXLAN is forced', { mode: 'vxlan' }, {}, 'vxlan'],
    ['direct is forced', { ...failed, mode: 'direct' }, failed, 'direct'],
    ['both are forced', { mode: 'vxlan' }, { mode: 'direct' }, 'vxlan'],
    ['one has no report', { ...failed, mode: 'vxlan' }, null, 'direct'],
    ...['', '{', 'null', '{"subnets":[1],"reached":[]}'].map((text) => [`the report ${text}`, failed, text, 'direct']),
  ]) {
    const pair = [reportingNode(1, a), reportingNode(2, b)];
    const routes = [a, b].map((report, i) => peersOf(pair[i], pair, uplinkOn(report?.subnets))[0].route);
    t.same(routes, [route, route], what);
  }
});

t.test('a report stays short among 2,000 nodes', async (t) => {
  const cidrs = Array.from({ length: 2000 }, (_, n) => `10.${n >> 8}.${n & 255}.0/24`).concat('fd00:0:0:1::/64');
  const unreached = cidrs[1000];
  const reached = cidrs.filter((cidr) => cidr !== unreached).sort();
  const report = reachedFields(reached, cidrs.length);
  t.same([report.reached, report.reachedRuns.length], [[], 3]);
  const others = ['10.8.0.0/24', '::a00:100/120', 'fd00:0:0:2::/64'];
  t.same(
    [...cidrs, ...others].filter((cidr) => !hasReached(report, cidr)),
    [unreached, ...others],
  );
  t.same(reachedFields([cidrs[0]], 64), { reached: [cidrs[0]] });
});

t.test('a round probes a bounded number of direct routes, and each gets its turn', async (t) => {
  const sent = [];
  const probes = new DirectProbes(
    async ({ to }) => sent.push(to) && to === '10.244.48.255',
    ['10.244.49.0/24', 'gone'],
  );
  probes.setPeers(peersOf(many[0], many, uplinkOn()));
  t.same([await probes.run(), sent.length, probes.reached], [true, 16, ['10.244.49.0/24']]);
  t.same([await probes.run(), await probes.run()], [true, false]);
  t.same([new Set(sent).size, probes.reached], [39, ['10.244.48.0/24']]);
});

t.test('a direct route that was in use without probes stays until a probe fails', async (t) => {
  const probes = new DirectProbes(async () => false, []);
  const routeWith = (report) => {
    const peers = peersOf(reportingNode(1, { reached: probes.reached }), [reportingNode(2, report)], uplinkOn());
    probes.setPeers(peers);
    return peers[0].route;
  };
  t.equal(routeWith(null), 'direct');
  await probes.run();
  t.same([routeWith(failed), routeWith(failed)], ['direct', 'direct']);
  await probes.run();
  t.equal(routeWith(failed), 'vxlan');
});

t.test('eight nodes check each node, unless it is down or has no report', async (t) => {
  const all = [...many, reportingNode(1, null), reportingNode(2, {}, 'Unknown')];
  const paths = many.flatMap((own) => pathsToCheck(own.metadata.name, peersOf(own, all, uplinkOn()), false));
  const counts = all.map(({ metadata }) => paths.filter(({ peer }) => peer === metadata.name).length);
  t.same(counts, [...many.map(() => 8), 0, 0]);
});

t.test('a direct route in use outlasts one failed probe', async (t) => {
  let sent = 0;
  const probes = new DirectProbes(async () => ++sent > 1, ['10.244.2.0/24']);
  probes.setPeers(peersOf(reportingNode(1), [reportingNode(2)], uplinkOn()));
  await probes.run();
  t.same(probes.reached, ['10.244.2.0/24']);
});

t.test('a path loses large packets only if small ones pass', async (t) => {
  const losesIf = (passes) => losesLargePackets({}, 1450, async ({ bytes }) => passes(bytes));
  t.equal(await losesIf(() => true), false);
  t.equal(await losesIf((bytes) => bytes !== 1450), true);
  t.equal(await losesIf(() => false), false, 'where ICMP is dropped');
});

t.test('a lasting fault is reported, and stays so across a restart', async (t) => {
  const [nodeClient, clock] = [new FakeClient(), new ManualClock()];
  await nodeClient.create(nodes, reportingNode(1, failed));
  const read = () => nodeClient.get(nodes, { name: 'n1' });
  await nodeClient.create(nodes, reportingNode(2, failed));
  const logger = pino({ level: 'silent' });
  let isUp = false;
  const send = async () => isUp;
  const probe = async () => (isUp ? 'refused' : 'unanswered');
  const runUntilDead = async () => {
    const judged = { client: nodeClient, nodeName: 'n1', daemonPorts: [], clusterPodCidrs: [] };
    const reachability = new ReachabilityJudge({ ...judged, probe, logger });
    t.teardown(() => reachability.stop());
    const monitor = new PathMonitor({ nodeClient, clock, send, reachability, mode: 'auto', logger });
    t.teardown(() => monitor.stop());
    const own = await read();
    monitor.update({
      own,
      peers: peersOf(own, [reportingNode(2, failed)], uplinkOn()),
      subnets,
      isEncrypted: false,
      mtu: 1450,
    });
    await until(async () => /path_up{.*} 0/.test(await nodeMetrics.metrics()));
    return monitor;
  };
  const problem = async () => findingsOn(await read()).problem;
  const first = await runUntilDead();
  t.equal(await problem(), undefined);
  clock.advance(15_000);
  t.equal(
    await until(problem),
    'pod traffic does not reach n2 over VXLAN: open UDP port 8472 between the nodes, or use --network-encryption wireguard if there is NAT between them',
  );
  await first.stop();
  const before = findingsOn(await read());
  const second = await runUntilDead();
  t.same(findingsOn(await read()), before);

  const updateWith = async (...conditions) => {
    const [own, peer] = [await read(), reportingNode(2, failed)];
    peer.status.conditions.push(...conditions);
    second.update({ own, peers: peersOf(own, [peer], uplinkOn()), subnets, isEncrypted: false, mtu: 1450 });
  };
  await updateWith({ type: 'HeartbeatLost', status: 'True', reason: 'MachineUnreachable' });
  t.ok(await until(async () => (await problem()) === undefined), 'a dead machine is no fault of the path');
  await until(async () => {
    await updateWith();
    clock.advance(15_000);
    return problem();
  });
  await updateWith();
  isUp = true;
  t.ok(await until(async () => (await problem()) === undefined));
});

t.test('every path gets a full-size probe again after three minutes', async (t) => {
  const [clock, probed, own] = [new ManualClock(), new Set(), reportingNode(1)];
  const send = async ({ to, bytes }) => bytes === undefined || probed.add(to).has(to);
  const watch = t.captureFn(() => ({ follow() {}, stop() {} }));
  const reachability = { watch, setPodPaths() {}, podPathState: () => 'answers' };
  const monitor = new PathMonitor({ clock, send, reachability, mode: 'auto', logger: pino({ level: 'silent' }) });
  t.teardown(() => monitor.stop());
  const peers = peersOf(own, [reportingNode(2), reportingNode(3)], uplinkOn());
  monitor.update({ own, peers, subnets, isEncrypted: false, mtu: 1450 });
  await until(() => probed.size === 2);

  probed.clear();
  clock.advance(180_000);
  const [requestRound] = watch.calls[0].args;
  requestRound();
  t.equal(await until(() => probed.size), 2);
});
