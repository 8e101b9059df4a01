import { isApiError } from '../apimachinery/api-error.ts';
import { retry } from '../lib/retry.ts';
import { StoreError, type StoreErrorCode } from '../store/store.ts';
import { MembershipBusyError } from '../store/store-error-table.ts';
import { JoinError } from './join/join-call.ts';

const transientCodes: readonly StoreErrorCode[] = ['timeout', 'no_leader', 'not_leader', 'leader_changed'];
const attempts = 6;

/** Whether the store was slow or between two leaders. A write that failed so may still have been done. */
export function isTransientStoreError(error: unknown): boolean {
  if (error instanceof StoreError) return error instanceof MembershipBusyError || transientCodes.includes(error.code);
  if (error instanceof JoinError) return error.isBusy;
  return isApiError(error, 'Timeout') || isApiError(error, 'ServiceUnavailable');
}

/** Runs a step of a user's command, and repeats it a few times while the store is slow. The step must be idempotent. */
export function retryOnSlowStore<T>(step: () => Promise<T>, pauseMs = 1000): Promise<T> {
  return retry(step, { intervalMs: pauseMs, maxAttempts: attempts, isRetryable: isTransientStoreError });
}
