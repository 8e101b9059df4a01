import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { GrpcError, grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';

/** Also true for the error of a lookup in discovery, which balsactl makes itself. */
export const isNotFound = (error: unknown): boolean =>
  hasStatus(error, grpcStatus.notFound) || isApiError(error, 'NotFound');

/** For a failed create. compat(0.6.0): Such a server sends no reason, and the same status as for a Conflict. */
export const isAlreadyExists = (error: unknown): boolean =>
  error instanceof GrpcError &&
  error.status === grpcStatus.aborted &&
  (error.reason ?? 'AlreadyExists') === 'AlreadyExists';
