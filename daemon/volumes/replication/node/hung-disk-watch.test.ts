import t from 'tap';
import { HungDiskWatch } from './hung-disk-watch.ts';

/** Looks every two seconds, and returns the seconds at which the disk counts as hung. Its reads always go on. */
function hungAt(writes: (second: number) => [pending: number, completed: number]): number[] {
  let second = 0;
  const watch = new HungDiskWatch(() => second * 1000);
  const found: number[] = [];
  for (; second < 60; second += 2) {
    const [pending, completed] = writes(second);
    watch.observe([
      { name: 'reads', pending: 1, completed: second },
      { name: 'writes', pending, completed },
    ]);
    if (watch.isHung) found.push(second);
  }
  return found;
}

t.test('a disk hangs from 30 s after its last write, until it completes another', async (t) => {
  t.same(
    hungAt((second) => [1, second < 35 ? 7 : second]),
    [30, 32, 34],
  );
});

t.test('an idle and a very slow disk do not hang', async (t) => {
  t.same(
    hungAt(() => [0, 7]),
    [],
  );
  t.same(
    hungAt((second) => [100, Math.floor(second / 25)]),
    [],
  );
});
