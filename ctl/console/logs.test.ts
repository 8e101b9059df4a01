import t from 'tap';
import { LogTail, maxLineLength } from './logs.ts';
import { viewOf } from './object-view.ts';
import { maxLogLines } from './protocol.ts';

t.test('lines do not depend on where chunks end', async (t) => {
  const bytes = Buffer.from('größe\r\n\n\x1b[31mred\x1b[0m \u202e\nlast');
  for (let cut = 0; cut <= bytes.length; cut++) {
    const tail = new LogTail();
    tail.add(bytes.subarray(0, cut));
    const first = tail.take().lines;
    tail.add(bytes.subarray(cut));
    tail.end();
    t.same([...first, ...tail.take().lines], ['größe', '', 'red \\u202e', 'last']);
  }
});

t.test('a flood and an endless line are bounded', async (t) => {
  const tail = new LogTail();
  for (let chunk = 0; chunk < 5; chunk++) tail.add(Buffer.from(`${chunk}\n`.repeat(maxLogLines)));
  t.same(tail.take(), { lines: Array(maxLogLines).fill('4'), skipped: 4 * maxLogLines });
  for (let chunk = 0; chunk < 50; chunk++) tail.add(Buffer.alloc(65536, 'x'));
  tail.add(Buffer.from('\nnext\n'));
  t.same(tail.take(), { lines: [`${'x'.repeat(maxLineLength)} […]`, 'next'], skipped: 0 });
});

t.test('a container that starts is a new instance to follow, although it had its id before', async (t) => {
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: {}, spec: { containers: [{ name: 'a' }] } };
  const statusIn = (state) => ({ containerStatuses: [{ name: 'a', containerID: 'same', state }] });
  const instanceIn = (state) => viewOf({ ...pod, status: statusIn(state) }, false).containers[0].instance;
  t.not(instanceIn({ waiting: {} }), instanceIn({ running: {} }));
});
