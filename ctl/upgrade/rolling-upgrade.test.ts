import { join } from 'node:path';
import t from 'tap';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import {
  UpgradeStep_Action as Action,
  NodeRelease,
  type UpgradeStep,
} from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { nodesInOrder, planUpgrade } from './plan.ts';
import { upgradeCluster } from './rolling-upgrade.ts';

const file = join(t.testdir({ archive: 'bytes' }), 'archive');
const archive = { file, sha256: 'new', version: '0.6.0', architecture: 'amd64', bytes: 5, unpackedBytes: 50 };
const old = { version: '0.5.0', sha256: 'old', architecture: 'amd64', freeBytes: 100n, problems: [] };
const listed = StatusResponse.create({
  members: [{ name: 's1', isLeader: true }, { name: 's2' }],
  nodes: [{ name: 'a' }, { name: 's1' }],
});

/** Nodes that act as `deploy/archive/upgrade` does, in virtual time. */
class Cluster {
  readonly nodes: Record<string, NodeRelease> = {};
  readonly events: string[] = [];
  readonly reports: string[] = [];
  now = 0;
  mayRetry = true;
  afterStep = (_step: UpgradeStep): void => {};
  obstaclesToRestart = (_server: string): string[] => [];
  #returnsAt = 0;

  constructor(changes: Record<string, Partial<NodeRelease>> = {}) {
    for (const name of ['s1', 's2', 'a']) this.nodes[name] = NodeRelease.create({ ...old, ...changes[name] });
  }

  #take(step: UpgradeStep): NodeRelease {
    const node = this.nodes[step.node]!;
    const enter = (phase: string, change = {}): void => {
      Object.assign(node, change, { attempt: { phase, sha256: 'new', reason: 'it was not confirmed' } });
      this.events.push(`${step.node} ${phase}`);
    };
    if (node.attempt?.phase === 'trying' && node.sha256 === 'new' && this.now > this.#returnsAt) enter('returned', old);
    if (step.action === Action.UNPACK && node.attempt?.phase !== 'staged') enter('staged');
    if (step.action === Action.CONFIRM) enter('kept');
    if (step.action === Action.TRY && node.attempt?.phase === 'staged') {
      enter('trying', { version: archive.version, sha256: 'new' });
      this.#returnsAt = this.now + step.timeoutSeconds * 1000;
    }
    this.afterStep(step);
    return { ...node };
  }

  async upgrade(...skip: string[]): Promise<void> {
    await upgradeCluster({
      archives: [archive],
      nodes: nodesInOrder(listed, skip),
      mayRetry: this.mayRetry,
      timeoutSeconds: 60,
      send: async (step) => this.#take(step),
      report: (_node, _event, message) => this.reports.push(message),
      elapsedMs: () => this.now,
      sleep: async (ms) => {
        this.now += ms;
      },
      obstaclesToRestart: async (server) => this.obstaclesToRestart(server),
      takeSnapshot: async () => void this.events.push('snapshot'),
    });
  }
}

const upgraded = (...names: string[]) => names.flatMap((name) => [`${name} staged`, `${name} trying`, `${name} kept`]);
const unavailable = new GrpcError(grpcStatus.unavailable, 'no answer');

t.test('a snapshot, followers, the leader, agents; and nothing the second time', async (t) => {
  const cluster = new Cluster();
  await cluster.upgrade();
  await cluster.upgrade();
  t.same(cluster.events, ['snapshot', ...upgraded('s2', 's1', 'a')]);
});

t.test('only a single machine skips 0.6', async (t) => {
  const obstacles = (...roles: string[]) => {
    const nodes = roles.map((role) => ({ ...old, name: role, role, refusal: '' }));
    return planUpgrade(nodes, [{ ...archive, version: '0.7.0' }]).obstacles.join();
  };
  t.equal(obstacles('server'), '');
  t.match(obstacles('server', 'server'), /^server: balsad 0\.5\.0 is too old .* to 0\.6 first/);
  t.match(obstacles('server', 'agent'), /^agent: balsad 0\.5\.0 is too old .* to 0\.6 first$/);
});

t.test('an obstacle is found before anything changes', async (t) => {
  for (const [changes, message, ...skip] of [
    [{ a: { problems: ['dns is failed'] } }, /not healthy.*a: dns is failed.*node by node/s],
    [{ s1: { problems: ['no answer'] } }, /s1: no answer/, 's1'],
    [{ a: { attempt: { phase: 'trying', sha256: 'other', reason: '' } } }, /a: another upgrade/],
    [{ a: { architecture: 'arm64' } }, /a: name the archive for arm64/],
    [{ a: { freeBytes: 54n } }, /a: .* free, and needs/],
    [{ s1: { version: '0.4.9' } }, /s1: .*too old/],
    [{ a: { version: '0.2.0', refusal: 'opted out' } }, /a: .*too old/],
    [{ s1: { version: '0.10.0' } }, /s1: .*newer than 0.6.0/],
    [{ s1: { refusal: 'opted out' } }, /s1: .*agents may not be newer/],
    [{}, /every node is skipped/, 's1', 's2', 'a'],
    [{}, /no node typo/, 'typo'],
  ] as const) {
    const cluster = new Cluster(changes);
    await t.rejects(cluster.upgrade(...skip), message);
    t.same(cluster.events, []);
  }
});

t.test('an agent that has opted out, or is down and skipped, is left and named', async (t) => {
  for (const [a, ...skip] of [[{ refusal: 'opted out' }], [{ version: '', problems: ['no answer'] }, 'a']] as const) {
    const cluster = new Cluster({ a });
    await cluster.upgrade(...skip);
    t.same(cluster.events, ['snapshot', ...upgraded('s2', 's1')]);
    t.match(cluster.reports.at(-1), /^2 of 3 nodes .*skipped: a$/);
  }
});

t.test('a release that is healthy only at times is not confirmed', async (t) => {
  const cluster = new Cluster();
  const { s2 } = cluster.nodes;
  cluster.afterStep = () => {
    s2.problems = s2.sha256 === 'new' && cluster.now % 10_000 === 0 ? ['proxy is failed'] : [];
  };
  await t.rejects(cluster.upgrade(), /s2 has returned to 0.5.0, because it was not confirmed.*after 0 of 3/s);
  t.same(cluster.events, ['snapshot', 's2 staged', 's2 trying', 's2 returned']);
  t.ok(cluster.reports.includes('waiting: proxy is failed'));
});

t.test('--no-retry refuses the archive from which a node has returned, and no other', async (t) => {
  const returnedFrom = (sha256: string) => ({ a: { attempt: { phase: 'returned', sha256, reason: 'it crashed' } } });
  const cluster = new Cluster(returnedFrom('new'));
  cluster.mayRetry = false;
  await t.rejects(cluster.upgrade(), /a has tried this archive before, and returned to 0.5.0, because it crashed/);
  t.same(cluster.events, [], 'no node restarts, and no snapshot is saved');

  cluster.mayRetry = true;
  await cluster.upgrade();
  t.equal(cluster.events.at(-1), 'a kept');

  const mended = new Cluster(returnedFrom('earlier'));
  mended.mayRetry = false;
  await mended.upgrade();
  t.equal(mended.events.at(-1), 'a kept');
});

t.test('after a return, the hint names a command that is not refused', async (t) => {
  const cluster = new Cluster();
  cluster.mayRetry = false;
  const s2 = cluster.nodes['s2']!;
  cluster.afterStep = () => {
    s2.problems = s2.sha256 === 'new' ? ['proxy is failed'] : [];
  };

  await t.rejects(cluster.upgrade(), /s2 has returned.*run the command again without --no-retry to resume/s);
});

t.test('a node that stays away ends the wait', async (t) => {
  const cluster = new Cluster();
  cluster.afterStep = ({ action }) => {
    if (action === Action.DESCRIBE && cluster.events.includes('s2 trying')) throw unavailable;
  };
  await t.rejects(cluster.upgrade(), /s2 has not come back \(no answer\)/);
});

t.test('a server that fails later stops the upgrade, also at its end', async (t) => {
  for (const event of ['s1 staged', 'a kept']) {
    const cluster = new Cluster();
    cluster.afterStep = () => {
      if (cluster.events.includes(event)) cluster.nodes.s2.problems = ['scheduler is failed'];
    };
    await t.rejects(cluster.upgrade(), /s2: scheduler is failed/);
    t.equal(cluster.events.at(-1), event);
  }
});

t.test('after a lost answer or an interruption at any point, each node restarts once', async (t) => {
  const all = upgraded('s2', 's1', 'a');
  for (const event of all)
    for (const failure of [unavailable, new GrpcError(grpcStatus.unauthenticated, 'no credentials')]) {
      const cluster = new Cluster();
      cluster.afterStep = () => {
        if (!cluster.events.includes(event)) return;
        if (failure === unavailable) cluster.afterStep = () => {};
        throw failure;
      };
      if (failure !== unavailable) {
        await t.rejects(cluster.upgrade(), /no credentials/);
        cluster.afterStep = () => {};
      }
      await cluster.upgrade();
      t.same(
        cluster.events.filter((one) => one !== 'snapshot'),
        all,
        event,
      );
    }
});

t.test('a server restarts only when the quorum can do without it', async (t) => {
  const cluster = new Cluster();
  cluster.obstaclesToRestart = (server) => (server === 's2' ? [] : ['the quorum needs it']);
  await t.rejects(cluster.upgrade(), /the quorum needs it.*To insist/s);
  t.equal(cluster.events.at(-1), 's1 staged');
  t.ok(cluster.reports.includes('waiting: the quorum needs it'));

  const endsAt = cluster.now + 10_000;
  cluster.obstaclesToRestart = () => (cluster.now < endsAt ? ['the quorum needs it'] : []);
  await cluster.upgrade();
  t.equal(cluster.events.at(-1), 'a kept');
});
