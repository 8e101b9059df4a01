import t from 'tap';
import { liveCopyWarning, longFreezeWarning } from './freeze-warnings.ts';

const claim = { namespace: 'shop', name: 'db' };

t.test('a freeze of over 2 s is reported with its remedy', async (t) => {
  const remedy = { action: 'Convert' } as const;
  t.equal(longFreezeWarning({ frozenMs: 2000, remedy }, claim), undefined);
  t.match(longFreezeWarning({ frozenMs: 4900, remedy }, claim), /for 4\.9 s.*: balsactl volume convert db -n shop$/);
});

t.test('a file-backed volume that lacks free space is told to grow', async (t) => {
  const warning = liveCopyWarning({ remedy: { action: 'Grow', bytes: 2.5 * 2 ** 30 } }, claim);
  t.match(warning, `kubectl patch pvc db -n shop -p '{"spec":{"resources":{"requests":{"storage":"3Gi"}}}}'`);
});
