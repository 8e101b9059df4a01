import { setImmediate as turn } from 'node:timers/promises';
import t from 'tap';
import { type ResticQueue, runInQueue } from './queues.ts';

t.test('namespaces share a bounded number of restics, and a full queue holds up no other', async (t) => {
  const started: string[] = [];
  const waits = new Set<string>();
  const ends: (() => void)[] = [];
  const cancellation = new AbortController();
  const run = (queue: ResticQueue, namespace: string): Promise<void> =>
    runInQueue(
      queue,
      { namespace, onQueued: (what) => waits.add(`${namespace}: ${what}`) },
      cancellation.signal,
      () => {
        started.push(namespace);
        return new Promise((resolve) => ends.push(resolve));
      },
    );

  const runs = [...'aaaaaabbc'].map((namespace) => run('backups', namespace));
  t.equal(started.join(''), 'aabb');
  t.same([...waits], ['a: other backups on the node to end', 'c: other backups on the node to end']);

  ends[0]();
  await turn();
  t.equal(started.join(''), 'aabbc', 'a newcomer goes before the backlog of another namespace');

  runs.push(run('restores', 'a'));
  t.equal(started.join(''), 'aabbca');

  cancellation.abort();
  for (const end of ends) end();
  await Promise.allSettled(runs);
  t.equal(started.join(''), 'aabbca', 'cancelled runs never start');
});
