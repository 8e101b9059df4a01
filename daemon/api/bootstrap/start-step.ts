import { setTimeout as delay } from 'node:timers/promises';
import { isApiError } from '../../apimachinery/api-error.ts';
import { isUnreadableError } from '../../apimachinery/unreadable-error.ts';
import type { Logger } from '../../lib/logger.ts';

const retryMs = 500;

/**
 * Does a step of the API server's start, one that may be done twice, until the store has an answer: it may be slow, or between two leaders, and a
 * server that gave up for that would begin its whole start again. An object that cannot be read ends the step, and not the start. Rejects with whatever else goes wrong.
 */
export async function startStep(step: () => Promise<void>, logger: Logger, betweenMs = retryMs): Promise<void> {
  for (;;)
    try {
      return await step();
    } catch (error) {
      if (isUnreadableError(error))
        return logger.error({ err: error }, 'the API server starts without one of its bootstrap objects');
      if (!isApiError(error, 'Timeout') && !isApiError(error, 'ServiceUnavailable')) throw error;
      logger.warn({ err: error }, 'the store does not answer yet; the API server will retry its start');
      await delay(betweenMs);
    }
}
