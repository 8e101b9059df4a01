import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';

/** Also true for the error of a lookup in discovery, which balsactl makes itself. */
export const isNotFound = (error: unknown): boolean =>
  hasStatus(error, grpcStatus.notFound) || isApiError(error, 'NotFound');

export const isForbidden = (error: unknown): boolean => hasStatus(error, grpcStatus.permissionDenied);

/** Returns undefined if the user may not make the request. */
export const unlessForbidden = <T>(request: Promise<T>): Promise<T | undefined> =>
  request.catch((error: unknown) => (isForbidden(error) ? undefined : Promise.reject(error)));
