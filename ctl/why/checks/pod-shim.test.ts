import t from 'tap';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { silentShimEvent } from './pod-shim.ts';

const at = (minute: number): string => new Date(minute * 60_000).toISOString();

/** `events` has the minute of each reason, newest first. */
function isSilent(events: Record<string, number>, { startedAt = 0, now = 12 } = {}): boolean {
  const all = Object.entries(events).map(([reason, minute]) => ({ reason, metadata: {}, lastTimestamp: at(minute) }));
  const facts = thoroughFacts({}, { now: now * 60_000, events: () => all, warnings: () => all } as never);
  const status = { containerStatuses: [{ state: { running: { startedAt: at(startedAt) } } }] };
  return silentShimEvent({ status } as never, facts) !== undefined;
}

t.test('a shim counts as silent until it answers, is replaced, or is no longer reported', async (t) => {
  t.ok(isSilent({ ShimUnresponsive: 10 }));
  t.ok(isSilent({ ShimStuck: 11 }));
  t.ok(isSilent({ ShimUnresponsive: 10, ShimResponsive: 9 }));
  t.notOk(isSilent({ ShimResponsive: 11, ShimUnresponsive: 10 }));
  t.notOk(isSilent({ ShimStuck: 10 }, { startedAt: 11 }));
  t.notOk(isSilent({ ShimUnresponsive: 10 }, { now: 20 }));
});
