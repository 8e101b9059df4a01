import { errorMessage } from '../../daemon/lib/errors.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { isForbidden } from '../client/errors.ts';
import { isExplained } from '../command-line/exit-codes.ts';

/** Returns the text that the page shows for an error. */
export function failureText(error: unknown): string {
  if (isExplained(error)) return errorMessage(error);
  if (hasStatus(error, grpcStatus.deadlineExceeded)) return 'the server does not answer in time';
  const text = errorMessage(error);
  return isForbidden(error) ? `You are not allowed to do this: ${text}` : text;
}
