import t from 'tap';
import { Overload } from './overload.ts';

function warningAfter(lagMs, everyMs, quietMs = 0) {
  const overload = new Overload();
  for (let now = 0; now <= 120_000; now += everyMs) overload.record(lagMs, now);
  return overload.warning(120_000 + quietMs);
}

t.test('only frequent and long lags are an overload', async (t) => {
  t.match(warningAfter(800, 1000), /overloaded/);
  t.equal(warningAfter(400, 1000), undefined);
  t.equal(warningAfter(5000, 10_000), undefined);
  t.equal(warningAfter(800, 1000, 60_000), undefined, 'it ends');
});
