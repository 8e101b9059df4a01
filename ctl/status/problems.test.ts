import t from 'tap';
import { noCauses } from './causes.ts';
import { problemsOf } from './problems.ts';

const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: BigInt(index + 1) }));
const row = (server, name, state, message, more = {}) => ({ server, name, state, message, ...more });

function problemsWith(rows, { silent = '', failingChecks = [], volumes = {} } = {}) {
  return problemsOf({
    reply: {
      ...{ store: { leaderId: 1n, errors: [] }, members, apiError: '', nodes: [] },
      ...{ failingWorkloads: [], unhealthyWorkloads: [], unhealthyPods: [] },
    },
    answering: new Set(members.filter(({ name }) => name !== silent).map(({ id }) => id)),
    components: { components: rows, failing: rows.filter(({ state }) => state !== 'running') },
    ...{ failingChecks, pluginDifferences: [], missingVolumes: [], decisions: [], replicatedVolumes: [] },
    ...volumes,
    causes: noCauses,
  });
}
const idsOf = (problems) => problems.map(({ id }) => id);

t.test('a server with a failing disk is one problem, whether it answers or not', async (t) => {
  const rows = [row('b', 'disks', 'unhealthy', 'the disk hangs'), row('b', 'leader-leases', 'unhealthy', 'timeout')];
  const problems = problemsWith(rows, { failingChecks: [{ server: 'b', name: 'etcd', reason: 'timeout' }] });
  t.strictSame(idsOf(problems), ['node/b']);
  t.equal(problems[0].cause, 'the disk hangs');
  t.strictSame(idsOf(problemsWith([], { silent: 'b' })), ['node/b']);
});

t.test("a problem of the whole cluster has no server's name in its ID", async (t) => {
  const rows = members.flatMap(({ name }) => [
    row(name, 'api/storage-limit', 'running', 'warning: 87% is used'),
    row(name, 'acme', 'unhealthy', 'not renewed', { isOfLeader: true }),
  ]);
  t.strictSame(idsOf(problemsWith(rows)), ['component/acme', 'warning/api/storage-limit']);
});

t.test('only a warning of harm is a problem', async (t) => {
  const rows = [
    row('a', 'disks', 'running', 'warning: many writes are slow'),
    row('b', 'disks', 'running', 'an error from before its restart'),
    row('a', 'volume-backups/restore', 'running', 'a restore was last proved today'),
  ];
  const problems = problemsWith(rows);
  t.strictSame(idsOf(problems), ['warning/a/disks']);
  t.equal(problems[0].isWarning, true);
});

t.test('a lost node stands only for the components that name it', async (t) => {
  const rows = [
    row('a', 'volume-backups/shop/db', 'unhealthy', 'node c is down'),
    row('a', 'volume-backups/prune', 'unhealthy', 'access is denied'),
  ];
  const [, ofClaim, ofPrune] = problemsWith(rows, { silent: 'c' });
  t.strictSame([ofClaim.mayFollowLostNode, ofClaim.namespace], [true, 'shop']);
  t.strictSame([ofPrune.mayFollowLostNode, ofPrune.namespace], [false, undefined]);
});

t.test('a repository that is gone is one problem', async (t) => {
  const rows = ['shop/db', 'repository', 'prune'].map((part) => row('a', `volume-backups/${part}`, 'unhealthy', 'no'));
  t.strictSame(idsOf(problemsWith(rows)), ['component/a/volume-backups/repository']);
});

t.test("a cause quotes no log, and no chart's values", async (t) => {
  const rows = [
    row('a', 'dns', 'failed', 'it did not start; /run/dns.log ends with: one\ntwo'),
    row('a', 'helm/shop/db', 'unhealthy', 'cannot parse "hunter2"'),
  ];
  t.strictSame(
    problemsWith(rows).map(({ cause }) => cause),
    ['it did not start; see /run/dns.log', undefined],
  );
});

t.test('a lost node stands for no volume that needs a user', async (t) => {
  const volume = (name, more) => ({ volume: name, claim: `shop/${name}`, message: 'why', ...more });
  const volumes = {
    missingVolumes: [volume('missing', { isRecovering: false }), volume('restoring', { isRecovering: true })],
    decisions: [volume('diverged', { isFault: true })],
    replicatedVolumes: [
      volume('degraded', { state: 'Degraded' }),
      volume('waiting', { state: 'Waiting' }),
      volume('differing', { state: 'Degraded', needsDecision: true }),
    ],
  };
  const problems = problemsWith([], { volumes });
  t.strictSame(idsOf(problems.filter((one) => one.mayFollowLostNode)), ['volume/restoring', 'volume/degraded']);
  t.strictSame(idsOf(problems.filter((one) => one.needsDecision)), ['volume/differing']);
});
