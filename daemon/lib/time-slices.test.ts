import t from 'tap';
import { inComingTurn, turnMs } from './time-slices.ts';

t.test('tasks that take long together run in order, and let others in between', async (t) => {
  const indexes = [...Array(64).keys()];
  const done: number[] = [];
  for (const index of indexes) {
    inComingTurn(() => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, turnMs);
      done.push(index);
    });
  }
  t.same(done, [], 'none at once');
  const doneBeforeOthers = new Promise<number>((resolve) => setImmediate(() => resolve(done.length)));
  await new Promise<void>((resolve) => inComingTurn(() => inComingTurn(resolve)));
  t.ok((await doneBeforeOthers) < indexes.length);
  t.same(done, indexes);
});
