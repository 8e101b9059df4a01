import { isApiError } from './api-error.ts';

/** The cause that a 500 has when a stored object cannot be decrypted or decoded. */
export const unreadableCause = 'StorageReadError';

export function isUnreadableError(error: unknown): boolean {
  return isApiError(error) && error.causes.some(({ reason }) => reason === unreadableCause);
}
