import t from 'tap';
import { BroadcastPacing } from './broadcast-pacing.ts';

/** Returns the function that plays rounds, each as soon as it may begin and `gapMs` apart at least, and returns their pauses. */
function cluster(nodes: number): (rounds: number, pendingObjects: number, gapMs?: number) => number[] {
  const pacing = new BroadcastPacing();
  let now = 0;
  return (length, pendingObjects, gapMs = 0) =>
    Array.from({ length }, () => {
      const pauseMs = pacing.pauseMsFor([{ watchers: nodes, pendingObjects }], 2 * nodes, now);
      now += Math.max(pauseMs, gapMs);
      return pauseMs;
    });
}

t.test('lone changes wait only beyond a thousand writes a second', async (t) => {
  const play = cluster(100);
  t.equal(Math.max(...play(100, 1, 150)), 0);
  t.strictSame(play(13, 1), [...Array(10).fill(0), 100, 100, 100]);
});

t.test('a burst is batched, and the changes after it are not', async (t) => {
  const play = cluster(100);
  play(20, 1);
  t.strictSame(play(3, 50), [200, 200, 200]);
  t.strictSame(play(3, 1), [0, 0, 0]);
});

t.test('no change waits for over 600 ms', async (t) => {
  const play = cluster(5000);
  t.strictSame([...play(2, 1), ...play(2, 50)], [600, 600, 600, 600]);
});
