import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import t from 'tap';
import { seed } from '../../lib/testing/seed.ts';
import type { ProbeOutcome, TcpProbe } from '../../transport/tcp-probe.ts';
import type { PodPath } from '../rules/reachability.ts';
import { ProbeSchedule } from './probe-schedule.ts';
import { probeTargets } from './probe-targets.ts';

const [nodeIp, podIp, podPort] = ['192.0.2.2', '10.244.2.5', 8080];
const neighbourIp = '192.0.2.3';
const declared = { type: 'HeartbeatLost', status: 'True', reason: 'MachineUnreachable' };
const pathTo = (family: PodPath['family'], cidr: string, first: string, last: string): PodPath => ({
  ...{ peer: 'b', route: 'direct', family, cidr },
  ...{ from: 'own', to: last, tunnelEnds: { from: 'own', to: first } },
});
const ipv4 = pathTo('IPv4', '10.244.2.0/24', '10.244.2.0', '10.244.2.255');
const ipv6 = pathTo('IPv6', 'fd00:2::/112', 'fd00:2::', 'fd00:2::ffff');
const sliceWith = (address: string) => ({
  metadata: {},
  addressType: 'IPv4',
  ports: [{ port: podPort }],
  endpoints: [{ nodeName: 'b', addresses: [address] }],
});

type Network = (probe: TcpProbe) => ProbeOutcome;
const healthy: Network = ({ port }) => (port === podPort ? 'accepted' : 'refused');
const dead: Network = () => 'unanswered';
const dropping =
  (drops: (probe: TcpProbe) => boolean): Network =>
  (probe) =>
    drops(probe) ? 'unanswered' : healthy(probe);
const onlyPods = dropping(({ to }) => to !== podIp);
const onlyMachine = dropping(({ to }) => to !== nodeIp);
const onlyNeighbour = dropping(({ to }) => to !== neighbourIp);

/** A judge of the node `b`, on a simulated clock and network. */
class Simulation {
  now = 0;
  sent = 0;
  roundTripMs = 1;
  isDeleted = false;
  doesGatewayAnswer = true;
  gatewayProbes = 0;
  slices = [sliceWith('198.51.100.1'), sliceWith(podIp)];
  readonly conditions: { type: string; status: string; reason: string }[] = [];
  readonly seen = new Set<string | undefined>();
  readonly schedule: ProbeSchedule;
  readonly #replies: { at: number; deliver: () => void }[] = [];

  constructor(paths = [ipv4], names = ['b']) {
    const status = { addresses: [{ type: 'InternalIP', address: nodeIp }], conditions: this.conditions };
    const slices = () => this.slices;
    const facts = { paths, slices, daemonPorts: [10256, 10250], clusterPodCidrs: ['10.244.0.0/16'] };
    const neighbour = { metadata: {}, spec: {}, status: { addresses: [{ type: 'InternalIP', address: neighbourIp }] } };
    this.schedule = new ProbeSchedule((name) => {
      if (name === 'neighbour') return probeTargets({ ...facts, paths: [], node: neighbour });
      return this.isDeleted ? undefined : probeTargets({ ...facts, node: { metadata: { name }, spec: {}, status } });
    });
    this.schedule.follow(this, new Set(names), 1000, 0);
  }

  get testimony(): string {
    return this.schedule.peer('b')!.testimony;
  }

  /** Returns the verdict at the end. */
  run(ms: number, network: Network): string {
    const end = this.now + ms;
    for (;;) {
      const next = Math.max(this.now, Math.min(this.schedule.dueAt, this.#replies[0]?.at ?? Infinity));
      if (next > end) break;
      this.now = next;
      while (this.#replies[0]?.at <= next) this.#replies.shift()!.deliver();
      for (const { probe, onOutcome } of this.schedule.dueAt <= next ? this.schedule.step(next) : []) {
        assert.notEqual(probe.to, '198.51.100.1', "an endpoint outside the pods' range is probed");
        const outcome = network(probe);
        this.sent++;
        this.#replies.push({ at: next + this.roundTripMs, deliver: () => onOutcome(outcome) });
      }
      if (this.schedule.needsGateway) this.gatewayProbes++;
      if (this.schedule.needsGateway && this.doesGatewayAnswer) this.schedule.noteAnswer();
      this.seen.add(this.schedule.unreachable.get('b')?.silence);
    }
    this.now = end;
    const verdict = this.schedule.unreachable.get('b');
    return verdict === undefined ? 'reachable' : `${verdict.silence} ${verdict.part}`;
  }
}

function afterHealthyStart(paths?: PodPath[]): Simulation {
  const simulation = new Simulation(paths);
  simulation.run(3000, healthy);
  return simulation;
}

t.test('loss, delay, flaps and stalls lose no node, and delay no verdict on a death after them', async () => {
  const episode = fc.record({ calmMs: fc.nat(9000), dropMs: fc.nat(3000), stallMs: fc.nat(60_000) });
  const layouts = fc.constantFrom([], [ipv4], [ipv4, ipv6]);
  const dice = fc.iterator(fc.noBias(fc.nat(99)), { minLength: Number.POSITIVE_INFINITY });
  const property = fc.property(layouts, fc.nat(600), fc.array(episode), dice, (paths, roundTripMs, episodes, rolls) => {
    const simulation = afterHealthyStart(paths);
    const lossy = dropping(() => rolls.next().value >= 90);
    simulation.roundTripMs = roundTripMs;
    for (const { calmMs, dropMs, stallMs } of episodes) {
      simulation.run(2000 + calmMs, lossy);
      simulation.run(dropMs, dead);
      simulation.now += stallMs;
    }
    assert.equal(simulation.run(4000, healthy), 'reachable');
    assert.ok(!simulation.seen.has('lost'));
    assert.equal(simulation.run(2250 + roundTripMs, dead), 'suspected machine');
    assert.equal(simulation.run(8000, dead), 'lost machine');
  });
  await fc.assert(property, { seed, numRuns: 200 });
});

t.test('the verdict on each lasting fault', async (t) => {
  const faults: [string, PodPath[], Network, string][] = [
    ['the pod path breaks', [ipv4], onlyMachine, 'suspected pod-network'],
    [
      'a firewall passes only the kubelet port',
      [ipv4],
      dropping(({ port }) => port !== 10250),
      'suspected pod-network',
    ],
    ["only a pod's closed port answers", [ipv4], dropping(({ to, port }) => to !== podIp || port !== 7), 'reachable'],
    ['only IPv6 breaks', [ipv4, ipv6], dropping(({ to }) => to.includes(':')), 'suspected pod-network'],
    ['a firewall closes port 9', [ipv4], dropping(({ port }) => port === 9), 'reachable'],
    ['a firewall passes only pods', [ipv4], onlyPods, 'reachable'],
    ["only the application's port is open", [], dropping(({ port }) => port !== podPort), 'reachable'],
    ['this process has no sockets left', [ipv4], () => 'unsent', 'reachable'],
  ];
  for (const [what, paths, network, verdict] of faults) {
    const simulation = afterHealthyStart(paths);
    t.equal(simulation.run(90_000, network), verdict, what);
    t.equal(simulation.seen.has('suspected'), verdict !== 'reachable', `${what}: a suspicion`);
    t.notOk(simulation.seen.has('lost'), `${what}: never lost`);
    t.equal(simulation.testimony, 'answers', `${what}: the testimony`);
  }
});

t.test('the pods of a UDP Service are probed too', async (t) => {
  const simulation = afterHealthyStart();
  simulation.slices = [{ ...sliceWith(podIp), ports: [{ port: 53, protocol: 'UDP' }] }];
  t.equal(simulation.run(20_000, onlyPods), 'reachable');
});

t.test('a node behind a firewall is lost when it dies, and not for a short outage', async (t) => {
  const simulation = afterHealthyStart();
  const firewalled = dropping(({ port }) => port !== 10250);
  simulation.run(20_000, firewalled);
  simulation.run(7000, dead);
  simulation.run(2000, firewalled);
  t.equal(simulation.testimony, 'answers', 'the silent pod network is not taken for a reboot');
  simulation.run(70_000, firewalled);
  t.notOk(simulation.seen.has('lost'));
  t.equal(simulation.run(10_250, dead), 'lost machine');
});

t.test('a node that is itself cut off loses no other, also while its link comes back', async (t) => {
  const simulation = afterHealthyStart();
  t.equal(simulation.gatewayProbes, 0, 'the gateway is left alone while the nodes answer');
  simulation.doesGatewayAnswer = false;
  t.equal(simulation.run(40_000, dead), 'suspected machine');
  simulation.doesGatewayAnswer = true;
  simulation.run(5000, dead);
  t.equal(simulation.run(3000, healthy), 'reachable');
  t.notOk(simulation.seen.has('lost'));
});

t.test('without a gateway, a node that is seldom probed shows as quickly that this one is connected', async (t) => {
  const simulation = new Simulation();
  simulation.doesGatewayAnswer = false;
  simulation.schedule.follow({}, new Set(['neighbour']), 10_000, 0);
  simulation.run(3000, healthy);
  t.equal(simulation.run(10_250, onlyNeighbour), 'lost machine');
});

t.test('a machine that is back speaks for itself only with signs of its pods', async (t) => {
  const rebooted = afterHealthyStart();
  rebooted.run(7000, dead);
  rebooted.run(5000, onlyMachine);
  t.equal(rebooted.testimony, 'silent', 'a quick reboot');
  rebooted.conditions.push(declared);
  t.equal(rebooted.run(90_000, onlyMachine), 'lost pod-network');
  t.equal(rebooted.testimony, 'unknown');
  rebooted.run(4000, healthy);
  t.equal(rebooted.testimony, 'answers');

  const isolated = afterHealthyStart();
  isolated.run(20_000, dead);
  isolated.run(
    2000,
    dropping(({ port }) => port === podPort),
  );
  t.equal(isolated.testimony, 'answers', 'after a mere cut, a NetworkPolicy does not prolong the silence');

  const newlyFollowed = new Simulation([]);
  newlyFollowed.conditions.push(declared);
  newlyFollowed.slices[1].endpoints[0].conditions = { ready: false };
  newlyFollowed.run(90_000, onlyMachine);
  t.equal(
    newlyFollowed.testimony,
    'unknown',
    'on another pod network, and with endpoints that the verdict made unready',
  );
  newlyFollowed.run(3000, healthy);
  t.equal(newlyFollowed.testimony, 'answers');
});

t.test('a node that has never answered is avoided, and lost only if the leader agrees', async (t) => {
  const simulation = new Simulation([]);
  t.equal(simulation.run(2250, dead), 'suspected machine');
  t.equal(simulation.run(70_000, dead), 'reachable', 'it is taken to be behind a firewall');
  t.notOk(simulation.seen.has('lost'));
  simulation.conditions.push(declared);
  t.equal(simulation.run(1000, dead), 'lost machine');
});

t.test("a lost node's endpoints stay avoided after its Node is deleted", async (t) => {
  const simulation = afterHealthyStart();
  simulation.run(15_000, dead);
  simulation.isDeleted = true;
  t.equal(simulation.run(5000, dead), 'lost machine');
  simulation.isDeleted = false;
  t.equal(simulation.run(5000, healthy), 'reachable', 'until it registers again');
});

t.test('a rebooted node is avoided until its endpoints accept connections, or for a limited time', async (t) => {
  const withoutPods = dropping(({ to }) => to === podIp);
  for (const [ms, network] of [
    [2100, healthy],
    [22_000, withoutPods],
  ] as const) {
    const simulation = afterHealthyStart();
    simulation.run(15_000, dead);
    t.equal(simulation.run(10_000, onlyMachine), 'suspected machine');
    t.equal(simulation.run(10_000, withoutPods), 'suspected machine');
    t.equal(simulation.run(ms, network), 'reachable');
  }
});

t.test('the cost is bounded among 1,000 nodes, and nil without any', async (t) => {
  const simulation = new Simulation(
    [ipv4],
    Array.from({ length: 1000 }, (_, n) => `n${n}`),
  );
  simulation.run(50_000, healthy);
  t.equal(simulation.sent / 50, 24);
  simulation.sent = 0;
  simulation.run(20_000, dead);
  t.ok(simulation.sent / 20 < 350, `${simulation.sent / 20} probes a second while cut off`);
  simulation.schedule.follow(simulation, new Set(), 1000, simulation.now);
  t.equal(simulation.schedule.dueAt, Infinity);
});
