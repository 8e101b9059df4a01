import { mock } from 'node:test';
import t from 'tap';
import { BodyBudget } from './body-budget.ts';

mock.timers.enable({ apis: ['setInterval'] });
t.teardown(() => mock.timers.reset());

async function pass(seconds: number): Promise<void> {
  for (let i = 0; i < seconds; i++) mock.timers.tick(1000);
  await new Promise(setImmediate);
}

function claim(budget: BodyBudget, user: string, bytes: number) {
  const made = { state: 'queued', ...budget.claim(user, bytes, () => Object.assign(made, { state: 'stalled' })) };
  void made.granted.then((granted) => Object.assign(made, { state: granted ? 'granted' : 'refused' }));
  return made;
}

async function statesOf(...claims: { state: string }[]): Promise<string> {
  await pass(0);
  return claims.map(({ state }) => state).join(' ');
}

t.test('one user gets half, and users take turns', async (t) => {
  const budget = new BodyBudget(10);
  const [a1, a2, a3] = [claim(budget, 'a', 5), claim(budget, 'a', 5), claim(budget, 'a', 5)];
  const [b, c] = [claim(budget, 'b', 5), claim(budget, 'c', 5)];
  t.equal(await statesOf(a1, a2, b, c), 'granted queued granted queued');
  a1.release();
  a1.release();
  t.equal(await statesOf(a2, a3, c), 'granted queued queued', 'a second release frees nothing');
  a2.release();
  t.equal(await statesOf(a3, c), 'queued granted', 'a has had its turn');
  b.release();
  t.equal(await statesOf(a3), 'granted');
  for (const one of [a3, c]) one.release();
});

t.test('a body that is smaller than its claim frees the rest', async (t) => {
  const budget = new BodyBudget(10);
  const [first, second] = [claim(budget, 'a', 5), claim(budget, 'a', 4)];
  first.received(1);
  t.equal(await statesOf(first, second), 'granted granted');
  for (const one of [first, second]) one.release();
});

t.test('only a stalled client loses its claim, and only to a request that waits', async (t) => {
  const budget = new BodyBudget(12);
  const [stalled, slow, processed] = [claim(budget, 'a', 4), claim(budget, 'b', 4), claim(budget, 'c', 4)];
  processed.received(4);
  await pass(30);
  t.equal(await statesOf(stalled, slow, processed), 'granted granted granted');
  slow.awaitClient();
  const waiting = claim(budget, 'd', 4);
  await pass(1);
  t.equal(await statesOf(stalled, slow, processed, waiting), 'stalled granted granted granted');
  for (const one of [slow, processed, waiting]) one.release();
});

t.test("a user's queue has a length and a timeout", async (t) => {
  const budget = new BodyBudget(10);
  const holder = claim(budget, 'a', 5);
  holder.received(5);
  const queued = Array.from({ length: 32 }, () => claim(budget, 'a', 5));
  t.equal(await statesOf(queued.at(-1)!, claim(budget, 'a', 5)), 'queued refused');
  await pass(14);
  t.notMatch(await statesOf(...queued), /granted|refused/);
  await pass(1);
  t.notMatch(await statesOf(...queued), /granted|queued/);
  holder.release();
  const next = claim(budget, 'a', 5);
  t.equal(await statesOf(next), 'granted');
  next.release();
});
