import { createSharedInformers } from '../../client/shared-informers.ts';
import type { FakeClient } from '../../client/testing/fake-client.ts';
import type { Clock } from '../../lib/clock.ts';
import { createLogger } from '../../lib/logger.ts';
import { type Scheduler, type SchedulerOptions, startScheduler } from '../scheduler.ts';

/** Starts a scheduler that always breaks ties in the same way. It has informers of its own, which stop with it. */
export async function startTestScheduler(
  client: FakeClient,
  clock: Clock,
  more: Partial<SchedulerOptions> = {},
): Promise<Scheduler & AsyncDisposable> {
  const logger = createLogger('test', 'silent');
  const informers = createSharedInformers(client, logger, { clock });
  const scheduler = await startScheduler({ client, informers, logger, clock, random: () => 0.5, ...more });
  const stop = (): Promise<void> => scheduler.stop().then(() => informers.stop());
  return { stop, [Symbol.asyncDispose]: stop };
}
