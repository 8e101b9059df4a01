import t from 'tap';
import { Random } from '../simulation/random.ts';
import { drawChores } from './chores.ts';
import {
  compare,
  type Expectations,
  excusesLoss,
  judgeDisturbance,
  judgeMessages,
  type Message,
  type Outcome,
} from './judge.ts';

const outcome = (fields: Partial<Outcome> = {}): Outcome => ({
  application: 'blog',
  parts: ['blog', 'postgres'],
  wasExposed: true,
  isOnNas: false,
  longestOutageMs: 5000,
  downtimeMs: 5000,
  hasNewWriter: false,
  hasLostConnection: false,
  ...fields,
});
const message = (name: string): Message => ({
  at: 0,
  text: `${name} is down`,
  problems: [{ id: name, level: 'down' }],
});

t.test('a harmless chore sends no message, and a long outage sends one that names it', async (t) => {
  const judge = (chore: Expectations, longestOutageMs: number, ...names: string[]) =>
    judgeMessages(chore, [outcome({ longestOutageMs })], names.map(message), () => false);
  const harmful = { mayNotify: true };

  t.same(judge({}, 5000), []);
  t.same(judge({}, 5000, 'blog'), ['a false alarm: blog']);
  t.same(judge(harmful, 180_000), []);
  t.same(judge(harmful, 181_000, 'wiki'), ['no message names blog, which was down for 181.0 s']);
  t.same(judge(harmful, 181_000, 'postgres'), [], 'the message may name the cause');
  t.same(judge(harmful, 181_000, 'blog', 'blog'), ['2 messages name blog']);
  t.same(judge({ parks: 'postgres' }, 181_000), []);
});

t.test('an upgrade or a backup must go unnoticed', async (t) => {
  const disturbed = outcome({ longestOutageMs: 16_000, hasNewWriter: true, hasLostConnection: true });
  t.equal(judgeDisturbance({ goesUnnoticed: true }, disturbed).length, 3);
  t.same(judgeDisturbance({ goesUnnoticed: true }, outcome()), []);
  t.same(judgeDisturbance({}, disturbed), []);
});

t.test('each result that is worse than on Kubernetes is a finding', async (t) => {
  const drop = { dropMs: 30_000 };
  const disturbed = outcome({ hasNewWriter: true, hasLostConnection: true });
  t.same(compare({}, outcome({ longestOutageMs: 20_000 }), outcome(), false), []);
  t.match(compare({}, outcome({ longestOutageMs: 20_100 }), outcome(), false), [
    /^blog was down for 20.1 s, but for 5/,
  ]);
  t.match(compare(drop, disturbed, outcome(), false), [/was restarted/, /connection to blog broke/]);
  t.same(compare(drop, disturbed, outcome(), true), [], 'a replicated volume fails over');
  t.same(compare(drop, disturbed, outcome({ wasExposed: false }), false), [], 'Kubernetes had it on another node');
});

t.test('a restore excuses only later writes, and a mistake only those that were read from the trash', async (t) => {
  const write = (id: string, acknowledgedAt: number) => ({ id, sentAt: acknowledgedAt, acknowledgedAt });
  const restore = { applications: ['postgres'], since: 100 };
  t.ok(excusesLoss(restore, ['blog', 'postgres'], write('late', 100)));
  t.notOk(excusesLoss(restore, ['blog', 'postgres'], write('early', 99)));
  t.notOk(excusesLoss(restore, ['wiki'], write('late', 100)));

  const mistake = { ...restore, foundInTrash: new Set(['early', 'late']) };
  t.ok(excusesLoss(mistake, ['postgres'], write('late', 100)));
  t.notOk(excusesLoss(mistake, ['postgres'], write('gone', 100)));
  t.notOk(excusesLoss(mistake, ['postgres'], write('early', 99)), 'the way back must bring it to the claim');
});

t.test('a seed repeats its chores, which begin with the upgrade and span a year', async (t) => {
  const setting = { hostCount: 3, serverCount: 3, hasOwnKernels: true, beginsWithUpgrade: true };
  const titles = (seed: number) => drawChores(new Random(seed), setting, 200).map(({ title }) => title);
  t.same(titles(1), titles(1));
  t.notSame(titles(1), titles(2));
  t.equal(titles(1)[0], 'upgrade Balsa');

  const days = titles(1).map((title) => Number(/by (\d+) days/.exec(title)?.[1] ?? 0));
  t.equal(
    days.reduce((sum, step) => sum + step),
    12 * 31,
  );
});
