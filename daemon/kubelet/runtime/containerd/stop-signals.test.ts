import t from 'tap';
import { stopSignals } from '../../../apimachinery/stop-signals.ts';
import { stopSignalNumber } from './stop-signals.ts';

t.test("an image's stop signal is read in all its spellings", async (t) => {
  const numbers = { SIGINT: 2, quit: 3, 10: 10, 'SIGRTMIN+3': 37, 'RTMAX-1': 63, '': 15, 0: 15, 99: 15, nonsense: 15 };
  for (const [text, number] of Object.entries(numbers)) t.equal(stopSignalNumber(text), number, text);
});

t.test('no signal that a pod may name is taken for SIGTERM', async (t) => {
  t.same(
    stopSignals.filter((name) => stopSignalNumber(name) === 15),
    ['SIGTERM'],
  );
});
