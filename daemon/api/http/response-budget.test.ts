import t from 'tap';
import { ResponseBudget } from './response-budget.ts';

function client() {
  const made = { isClosed: false, abort: () => Object.assign(made, { isClosed: true }) };
  return made;
}

t.test('a response waits until another has released its memory, and lists come before watches', async (t) => {
  const budget = new ResponseBudget(10, 600_000);
  const first = await budget.claim(client(), 50);
  t.ok(first, 'one alone may be larger than the budget');
  const order: string[] = [];
  const wait = (name: string, timeoutMs?: number) =>
    budget.claim(client(), 6, timeoutMs).then((claim) => {
      order.push(name);
      claim!.release();
    });
  const waiting = [wait('watch'), wait('list', 600_000)];
  await new Promise(setImmediate);
  t.same(order, []);
  first!.release();
  await Promise.all(waiting);
  t.same(order, ['list', 'watch']);
});

t.test('a stalled client is disconnected for one that waits; a wait has an end', async (t) => {
  const alive = setInterval(() => {}, 1000);
  t.teardown(() => clearInterval(alive));
  const budget = new ResponseBudget(10, 50);
  const stalled = client();
  await budget.claim(stalled, 10);
  const [late, patient] = await Promise.all([budget.claim(client(), 10, 0), budget.claim(client(), 10)]);
  t.equal(late, undefined);
  t.ok(patient);
  t.ok(stalled.isClosed);
});
