import t from 'tap';
import { causeIds, rated } from './levels.ts';

t.test('a case has the id of its cause, and a wait ends at its limit', async (t) => {
  t.strictSame(rated('ClaimUnbound/unmatched', 4_999), { id: 'ClaimUnbound', level: 'waiting' });
  t.strictSame(rated('ClaimUnbound/unmatched', 5_000), { id: 'ClaimUnbound', level: 'down' });
  t.strictSame(rated('SidecarRuns', 30_000), { id: 'SidecarRuns', level: 'will-break' });
  t.strictSame(
    causeIds.filter((id) => id.includes('/')),
    [],
  );
});
