import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import type { Member } from '../../store/store.ts';

const everyMs = 250;
const sayEveryMs = 10_000;

/**
 * Resolves once this member votes. A learner asks to be made a voter until the leader finds that it has caught up: how long
 * that takes depends on how much there is to copy, so there is no limit.
 */
export async function becomeVoter(running: RunningStore, logger: Logger, signal?: AbortSignal): Promise<void> {
  const { store, membership, memberId } = running;
  let said = performance.now();
  const say = (why: string): void => {
    if (performance.now() - said < sayEveryMs) return;
    said = performance.now();
    logger.info({ why }, 'not yet a voter of the store');
  };
  const findOwn = async (): Promise<Member | undefined> =>
    (await store.members()).find((member) => member.id === memberId);
  await pollUntil(findOwn, {
    intervalMs: everyMs,
    signal,
    isDone: (own) => own !== undefined && !own.isLearner,
    async onPending(own) {
      try {
        if (own === undefined)
          say('no response from the other members: check that they are up and that this member was not removed');
        // Publishing the name is a membership change too, and the leader drops a concurrent one without an answer.
        else if (own.name === '') say('this member has not published its name yet');
        else await membership.promote(memberId);
      } catch (error) {
        say(errorMessage(error));
      }
    },
  });
}
