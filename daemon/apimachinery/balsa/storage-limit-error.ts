import { isApiError } from '../api-error.ts';

/** The cause that a 403 has when the stored objects have reached `--max-stored-bytes`. */
export const storageLimitCause = 'StorageLimitReached';

export function isStorageLimitError(error: unknown): boolean {
  return isApiError(error) && error.causes.some(({ reason }) => reason === storageLimitCause);
}
