import t from 'tap';
import { UsageRecorder } from './usage-history.ts';

const readings = [{ signal: 'nodefs.available', capacity: 100, available: 30 }];

t.test('it holds one sample for each minute of the last day, in order', async (t) => {
  let seconds = 0;
  const recorder = new UsageRecorder(async () => ({ cpuSeconds: seconds / 4, workingSetBytes: 7 }));
  for (; seconds <= 2 * 86_400; seconds += 20) await recorder.offer(readings, seconds * 1000, seconds * 1000);
  const { samples, diskBytes } = recorder.history;
  t.strictSame([samples.length, samples.at(-1), diskBytes], [1440, [2 * 86_400, 250, 7, 70], 100]);

  await recorder.offer(readings, (seconds + 60) * 1000, (2 * 86_400 - 600) * 1000);
  t.equal(recorder.history.samples.length, 1430, 'a clock that is set back drops the later samples');
});
