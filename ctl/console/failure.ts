import { errorMessage } from '../../daemon/lib/errors.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { ExplainedError } from '../command-line/exit-codes.ts';

export const isForbidden = (error: unknown): boolean => hasStatus(error, grpcStatus.permissionDenied);
export const isNotFound = (error: unknown): boolean => hasStatus(error, grpcStatus.notFound);

/** Returns the text that the page shows for an error. */
export function failureText(error: unknown): string {
  if (error instanceof ExplainedError) return error.message;
  if (hasStatus(error, grpcStatus.deadlineExceeded)) return 'the server does not answer in time';
  const text = errorMessage(error);
  return isForbidden(error) ? `You are not allowed to do this: ${text}` : text;
}
