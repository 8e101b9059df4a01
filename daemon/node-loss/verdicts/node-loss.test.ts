import t from 'tap';
import { leases, nodes } from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { lossesAnnotation, nodeLossOf } from '../rules/node-loss.ts';
import { NodeLossMonitor } from './node-loss-monitor.ts';
import { observe } from './witness.ts';

const logger = createLogger('test', 'silent');
const namespace = 'kube-node-lease';

/** Nodes n0, n1 and so on, which renew their Leases in different seconds. */
async function startCluster(t, size: number, leader = 'n0') {
  const [client, clock] = [new FakeClient(), new ManualClock()];
  const names = Array.from({ length: size }, (_, index) => `n${index}`);
  for (const name of names) {
    client.seed(nodes, { metadata: { name }, status: { conditions: [{ type: 'Ready', status: 'True' }] } });
    client.seed(leases, { metadata: { name, namespace }, spec: { renewTime: '0' } });
  }
  /** `rebooted`: the machine answers, without balsad and without its pods. `slow`: an inquiry about it takes 8 s. */
  const [dead, stopped, rebooted, slow, lies] = [new Set(), new Set(), new Set(), new Set(), new Map()];
  const link = { isUp: true, hasGateway: true, onProbed: () => {} };
  const cluster = { client, dead, stopped, rebooted, slow, lies, link, questions: 0, seen: new Set(), pass, elect };
  const isCutFromLeader = (name: string) => dead.has(name) || (!link.isUp && name !== leader);
  const isHeard = (name: string) => !isCutFromLeader(name) && !stopped.has(name) && !rebooted.has(name);
  const stateOf = (name: string) => (isCutFromLeader(name) ? 'silent' : 'answers');
  const ask = async ({ metadata: { name } }, suspects) => {
    cluster.questions++;
    if (!isHeard(name)) throw new Error('no reply');
    if (suspects.some((suspect) => slow.has(suspect))) await new Promise<void>((resolve) => clock.after(8000, resolve));
    const states = suspects.map((suspect) => lies.get(name) ?? (rebooted.has(suspect) ? 'unknown' : stateOf(suspect)));
    link.onProbed();
    return states;
  };
  const probe = async ({ metadata }) => lies.get(leader) ?? stateOf(metadata.name);
  const probeGateway = async () => link.isUp && link.hasGateway;

  let stop = async () => {};
  async function elect(nodeName: string) {
    await stop();
    leader = nodeName;
    const informers = createSharedInformers(client, logger);
    const monitor = new NodeLossMonitor({ client, informers, nodeName, ask, probe, probeGateway, clock, logger });
    stop = () => monitor.stop().then(() => informers.stop());
    await informers.start();
  }

  let second = 0;
  /** Returns the verdicts at the end. */
  async function pass(seconds: number) {
    let verdicts = [];
    for (const end = second + seconds; second < end; second++) {
      for (const [index, name] of names.entries()) {
        if ((index * 3) % 10 !== second % 10 || !isHeard(name)) continue;
        const lease = await client.get(leases, { name, namespace });
        await client.update(leases, { ...lease, spec: { renewTime: `${second + 1}` } });
      }
      for (let turn = 0; turn < 20; turn++) {
        await new Promise(setImmediate);
        clock.advance(50);
      }
      const lost = (await client.list(nodes)).items.filter(nodeLossOf);
      verdicts = lost.map((node) => `${node.metadata.name} ${nodeLossOf(node)}`);
      for (const node of lost) cluster.seen.add(nodeLossOf(node));
    }
    return verdicts;
  }

  t.teardown(() => stop());
  await elect(leader);
  await pass(20);
  cluster.questions = 0;
  return cluster;
}

t.test('a dead machine is declared, and stays so if it comes back without its pods', async (t) => {
  const cluster = await startCluster(t, 3);
  await cluster.pass(30);
  t.strictSame([cluster.questions, cluster.seen.size], [0, 0], 'nobody is asked in a healthy cluster');

  cluster.dead.add('n2');
  t.strictSame(await cluster.pass(12), ['n2 MachineUnreachable']);
  cluster.dead.clear();
  cluster.rebooted.add('n2');
  await cluster.elect('n1');
  t.strictSame(await cluster.pass(30), ['n2 MachineUnreachable'], 'rebooted without balsad, under a new leader');
  cluster.rebooted.clear();
  t.strictSame(await cluster.pass(11), []);
});

t.test("a machine's last losses are recorded, but no restart of balsad and no maintenance", async (t) => {
  const { client, dead, stopped, pass } = await startCluster(t, 3);
  const lossesAfter = async (absent: Set<unknown>): Promise<number> => {
    absent.add('n2');
    await pass(20);
    absent.clear();
    await pass(11);
    return (await client.get(nodes, { name: 'n2' })).metadata.annotations?.[lossesAnnotation]?.split(',').length ?? 0;
  };
  const cordon = async (unschedulable: boolean) =>
    client.update(nodes, { ...(await client.get(nodes, { name: 'n2' })), spec: { unschedulable } });

  t.equal(await lossesAfter(stopped), 0);
  await cordon(true);
  t.equal(await lossesAfter(dead), 0);
  await cordon(false);
  for (const expected of [1, 2, 3, 3]) t.equal(await lossesAfter(dead), expected);
});

for (const leader of ['n0', 'a server without a Node']) {
  t.test(`${leader} reconsiders a machine that answers again while balsad is down`, async (t) => {
    const cluster = await startCluster(t, 3, leader);
    cluster.dead.add('n2');
    await cluster.pass(30);
    cluster.dead.clear();
    cluster.rebooted.add('n2');
    t.strictSame(await cluster.pass(30), ['n2 MachineUnreachable'], 'without its pods');
    cluster.rebooted.clear();
    cluster.stopped.add('n2');
    t.strictSame(await cluster.pass(11), ['n2 DaemonSilent'], 'with its pods');
  });

  for (const size of [2, 3, 7])
    t.test(`${leader} declares none of ${size} nodes while it is cut off, or while they reconnect`, async (t) => {
      const cluster = await startCluster(t, size, leader);
      cluster.link.isUp = false;
      await cluster.pass(40);
      cluster.link.isUp = true;
      for (let index = 1; index < size; index++) cluster.stopped.add(`n${index}`);
      await cluster.pass(15);
      cluster.stopped.clear();
      await cluster.pass(30);
      t.strictSame([...cluster.seen], []);
    });
}

t.test("an agent gets time to return after the leader's own outage, and no more", async (t) => {
  const cluster = await startCluster(t, 2);
  cluster.link.isUp = false;
  await cluster.pass(20);
  cluster.link.isUp = true;
  cluster.dead.add('n1');
  t.strictSame(await cluster.pass(15), []);
  t.strictSame(await cluster.pass(30), ['n1 MachineUnreachable']);
});

t.test("an agent that has returned after the leader's own outage is judged as quickly as ever", async (t) => {
  const cluster = await startCluster(t, 2);
  cluster.link.isUp = false;
  await cluster.pass(20);
  cluster.link.isUp = true;
  await cluster.pass(10);
  cluster.dead.add('n1');
  t.strictSame(await cluster.pass(12), ['n1 MachineUnreachable']);
});

for (const isUp of [false, true])
  t.test(`a link that goes ${isUp ? 'up' : 'down'} during the probes leaves no verdict`, async (t) => {
    const cluster = await startCluster(t, 2);
    cluster.dead.add('n1');
    cluster.link.isUp = !isUp;
    cluster.link.onProbed = () => (cluster.link.isUp = isUp);
    t.strictSame(await cluster.pass(20), []);
  });

t.test('without a gateway that answers, only a witness shows that the leader is connected', async (t) => {
  for (const [size, verdicts] of [
    [2, []],
    [3, ['n1 MachineUnreachable']],
  ] as const) {
    const cluster = await startCluster(t, size);
    cluster.link.hasGateway = false;
    cluster.dead.add('n1');
    t.strictSame(await cluster.pass(12), verdicts);
  }
});

t.test('one lost node becomes one of many, and is alone again once the others have had time to return', async (t) => {
  const cluster = await startCluster(t, 6);
  cluster.dead.add('n1');
  t.strictSame(await cluster.pass(12), ['n1 MachineUnreachable']);
  cluster.dead.add('n2').add('n3');
  t.strictSame(
    await cluster.pass(25),
    ['n1', 'n2', 'n3'].map((name) => `${name} ManyNodesUnreachable`),
  );
  await cluster.pass(40);
  for (const name of ['n2', 'n3']) cluster.dead.delete(name);
  t.strictSame(await cluster.pass(20), ['n1 ManyNodesUnreachable']);
  t.strictSame(await cluster.pass(30), ['n1 MachineUnreachable']);
});

t.test('a node that has long been off neither delays the verdict on the next, nor makes it one of many', async (t) => {
  const cluster = await startCluster(t, 4);
  const turnNotReady = async (name: string) => {
    const node = await cluster.client.get(nodes, { name });
    const conditions = node.status.conditions.map((one) =>
      one.type === 'Ready' ? { ...one, status: 'Unknown' } : one,
    );
    cluster.client.seed(nodes, { ...node, status: { conditions } });
  };
  cluster.dead.add('n1');
  await cluster.pass(50);
  await turnNotReady('n1');
  cluster.slow.add('n1');

  const both = ['n1 MachineUnreachable', 'n2 MachineUnreachable'];
  cluster.dead.add('n2');
  t.strictSame(await cluster.pass(8), both, 'the Lease of n2 is late after 6.5 s');
  await turnNotReady('n2');
  t.strictSame(await cluster.pass(30), both);
  cluster.slow.clear();
  await cluster.pass(10);
});

t.test('one agent cannot have a node behind NAT declared dead before a server without a Node', async (t) => {
  const cluster = await startCluster(t, 3, 'server');
  cluster.lies.set('server', 'silent').set('n0', 'unknown').set('n1', 'silent');
  cluster.stopped.add('n2');
  t.strictSame(await cluster.pass(30), []);
});

for (const leader of ['n0', 'a server without a Node'])
  t.test(`agents cannot have a stopped daemon declared dead before ${leader}`, async (t) => {
    const cluster = await startCluster(t, 4, leader);
    cluster.lies.set('n1', 'silent').set('n2', 'silent');
    cluster.stopped.add('n3');
    t.strictSame(await cluster.pass(40), ['n3 DaemonSilent']);

    cluster.lies.set('n1', 'answers');
    cluster.dead.add('n3');
    t.strictSame(await cluster.pass(11), ['n3 MachineUnreachable'], 'nor can one keep a dead machine alive');
  });

t.test("the leader's own broken link is not enough", async (t) => {
  const cluster = await startCluster(t, 3);
  cluster.lies.set('n0', 'silent');
  cluster.stopped.add('n2');
  t.strictSame(await cluster.pass(30), ['n2 DaemonSilent']);
});

for (const [size, lost, verdict] of [
  [2, 1, 'MachineUnreachable'],
  [5, 2, 'MachineUnreachable'],
  [3, 2, 'ManyNodesUnreachable'],
  [6, 3, 'ManyNodesUnreachable'],
  [30, 28, 'ManyNodesUnreachable'],
] as const)
  t.test(`${lost} of ${size} nodes at once: ${verdict}, also for the first late Lease`, async (t) => {
    const cluster = await startCluster(t, size);
    for (let index = 1; index <= lost; index++) cluster.dead.add(`n${index}`);
    t.equal((await cluster.pass(30)).length, lost);
    t.strictSame([...cluster.seen], [verdict]);
  });

t.test('a mass failure is one also if its nodes are NotReady before they are asked about', async (t) => {
  const cluster = await startCluster(t, 6);
  for (const name of ['n1', 'n2', 'n3']) {
    cluster.dead.add(name);
    cluster.client.seed(nodes, { metadata: { name }, status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } });
  }
  await cluster.elect('n4');
  await cluster.pass(20);
  t.strictSame([...cluster.seen], ['ManyNodesUnreachable']);
});

t.test('a witness reports only a state that lasts', async (t) => {
  const looks = { dead: 0, blip: 0, flapping: 0 };
  const isSilent = { dead: (look) => look > 4, blip: (look) => look < 8, flapping: (look) => look % 8 > 0 };
  let isStopped = false;
  const judge = {
    watch: () => ({ follow() {}, unreachable: () => new Map(), stop: () => (isStopped = true) }),
    testimonyOn: (name) => (isSilent[name](looks[name]++) ? 'silent' : 'answers'),
  };
  t.strictSame(await observe(judge, Object.keys(looks), 1), ['silent', 'answers', 'unknown']);
  t.ok(isStopped);
});
