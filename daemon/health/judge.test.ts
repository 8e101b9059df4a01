import t from 'tap';
import { pods, services } from '../apimachinery/types/resources.ts';
import { judgeCluster, judgeObjects } from './judge.ts';
import { listOf } from './testing/objects.ts';

const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: BigInt(index + 1) }));
const row = (server, name, state, cause, more = {}) => ({ server, name, state, message: cause, cause, ...more });
const nothing = { problems: [], unseen: [] };

function verdictOn(
  rows,
  { silent = '', failingChecks = [], errors = {}, faults = {}, ofObjects = nothing, silences = [] } = {},
) {
  const of = (name) => rows.filter(({ server }) => server === name);
  const nodes = [{ name: 'agent', ready: true, problems: [], componentReport: { total: 1, components: of('agent') } }];
  const answerOf = ({ id, name }) => ({
    store: { leaderId: 1n, memberId: id, errors: errors[name] ?? [], faults: faults[name] ?? [] },
    members,
    nodes,
    silences,
    components: of(name),
    failingChecks: failingChecks.filter(({ server }) => server === name),
  });
  const answers = new Map(members.filter(({ name }) => name !== silent).map((one) => [one.id, answerOf(one)]));
  return judgeCluster({ now: 0, reply: answers.get(1n), answers }, ofObjects);
}
const problemsWith = (rows, more = {}) => verdictOn(rows, more).problems;
const idsOf = (problems) => problems.map(({ id }) => id);

t.test('a server with a failing disk is one problem, whether it answers or not', async (t) => {
  const rows = [row('b', 'disks', 'unhealthy', 'the disk hangs'), row('b', 'leader-leases', 'unhealthy', 'timeout')];
  const problems = problemsWith(rows, { failingChecks: [{ server: 'b', name: 'etcd', reason: 'timeout' }] });
  t.strictSame(idsOf(problems), ['node/b']);
  t.equal(problems[0].cause, 'the disk hangs');

  const verdict = verdictOn([], { silent: 'b' });
  t.strictSame(idsOf(verdict.problems), ['node/b']);
  t.strictSame(
    [verdict.mayHide({ node: 'b' }), verdict.mayHide({ node: 'c' }), verdict.isComplete],
    [true, false, true],
  );
});

t.test('the full disk of a server that was not asked is named, and an alarm of all is one problem', async (t) => {
  const [alarm, full] = ['memberID:1 alarm:NOSPACE ', "the server's disk is full: free space or inodes on /a"];
  const problems = problemsWith([], {
    errors: { a: [alarm], b: [alarm, full], c: [alarm] },
    faults: { b: ['DiskFull'] },
  });
  t.strictSame(Object.fromEntries(problems.map(({ id, cause }) => [id, cause])), {
    store: 'the store has reached its quota (alarm NOSPACE)',
    'store/b': "the server's disk is full: free space or inodes on it, and writes resume by themselves",
  });
});

t.test("a problem of the whole cluster has no server's name in its ID", async (t) => {
  const rows = members.flatMap(({ name }) => [
    row(name, 'api/storage-limit', 'running', '87% is used', { kind: 'StoreFilling' }),
    row(name, 'acme', 'unhealthy', 'not renewed', { isOfLeader: true }),
  ]);
  t.strictSame(idsOf(problemsWith(rows)), ['component/acme', 'warning/api/storage-limit']);
});

t.test('only a warning of harm is a problem', async (t) => {
  const problems = problemsWith([
    row('a', 'disks', 'running', 'many writes are slow', { kind: 'SlowDisk' }),
    row('b', 'disks', 'running', undefined, { message: 'an error from before its restart' }),
    row('a', 'volume-backups/restore', 'running', 'a restore was last proved today'),
  ]);
  t.strictSame(idsOf(problems), ['warning/a/disks']);
  t.equal(problems[0].level, 'will-break');
});

t.test('a lost node stands only for the components that need it', async (t) => {
  const rows = [
    row('a', 'volume-backups/shop/db', 'unhealthy', 'the backup failed', { neededNode: 'c' }),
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
  const problems = problemsWith([
    row('a', 'dns', 'failed', 'it cannot start', { message: 'its log ends with: hunter2' }),
    row('a', 'helm/shop/db', 'unhealthy', undefined, { message: 'cannot parse "hunter2"' }),
    row('agent', 'dns', 'failed', undefined, { message: 'hunter2' }),
  ]);
  t.equal(problems.filter(({ cause, quoted }) => cause && quoted.log.includes('hunter2')).length, 3);
  t.notMatch(JSON.stringify(problems.map(({ quoted: _, ...rest }) => rest)), 'hunter2');
});

t.test('an agent speaks only of itself, within its bound', async (t) => {
  const claims = ['volume-backups/repository', 'helm/shop/db', 'settings/x', 'acme', '$(reboot)', ...'abcdefghijkl'];
  const rows = claims.map((name) => row('agent', name, 'failed', 'x'.repeat(100_000), { isOfLeader: true }));
  const problems = problemsWith([...rows, row('a', 'volume-backups/shop/db', 'unhealthy', 'no')]);
  const ofAgent = problems.filter(({ id, node, namespace }) => id.startsWith('component/agent/') && node && !namespace);
  t.strictSame([ofAgent.length, problems.length], [10, 11]);
  t.ok(JSON.stringify(problems).length < 20_000);
  t.notMatch(JSON.stringify(problems), 'reboot');
});

const pod = (namespace, name) => ({ kind: 'Pod', metadata: { namespace, name } });
const ruleOn = (name, judges, judge) => ({ name, judges, prepare: () => judge });
const always = ({ metadata: { namespace, name } }) => [
  { id: `${namespace}/${name}`, level: 'down', summary: '', cause: 'x'.repeat(100_000), namespace },
];

t.test("a namespace's problems hide no other's", async (t) => {
  const objects = [...Array.from({ length: 100 }, (_, index) => pod('loud', `p${index}`)), pod('quiet', 'web')];
  const ofObjects = await judgeObjects(listOf(objects), 0, undefined, [ruleOn('all', pods, always)]);
  const { problems, mayHide, isComplete } = verdictOn([], { ofObjects });
  t.strictSame(idsOf(problems).slice(5), ['quiet/web']);
  t.ok(JSON.stringify(problems).length < 10_000);
  t.strictSame([mayHide({ namespace: 'loud' }), mayHide({ namespace: 'quiet' }), isComplete], [true, false, true]);
});

t.test("a namespace's silenced problems hide none of its others", async (t) => {
  const objects = Array.from({ length: 6 }, (_, index) => pod('shop', `p${index}`));
  const silences = objects.slice(0, 5).map(({ metadata }) => ({ id: `shop/${metadata.name}`, coversDown: true }));
  const ofObjects = await judgeObjects(listOf(objects), 0, undefined, [ruleOn('all', pods, always)], silences);
  const { problems, silenced } = verdictOn([], { ofObjects, silences });
  t.strictSame([idsOf(problems), silenced.length], [['shop/p5'], 5]);
});

t.test('an object, a rule and a source each fail alone', async (t) => {
  const fail = () => {
    throw new Error('broken');
  };
  const objects = listOf([pod('odd', 'p'), pod('shop', 'web')]);
  const list = (source) => (source === services ? Promise.reject(new Error('unreadable')) : objects(source));
  const judge = async (...rules) => verdictOn([], { ofObjects: await judgeObjects(list, 0, undefined, rules) });
  const picky = ruleOn('picky', pods, (one) => (one.metadata.namespace === 'odd' ? fail() : always(one)));

  const ofObject = await judge(picky);
  t.strictSame(idsOf(ofObject.problems), ['shop/web', 'unseen/pods/odd/p']);
  t.ok(ofObject.isComplete, 'no tenant can stop the heartbeat');

  for (const [id, broken] of [
    ['unseen/broken', { name: 'broken', judges: pods, prepare: fail }],
    ['unseen/services', { ...ruleOn('broken', pods, fail), reads: [services] }],
  ]) {
    const { problems, mayHide, isComplete } = await judge(broken, picky);
    t.strictSame(idsOf(problems).slice(0, 2), [id, 'shop/web']);
    t.strictSame(
      [mayHide({ rule: 'broken' }), mayHide({ rule: 'picky', namespace: 'shop' }), isComplete],
      [true, false, false],
    );
  }
});
