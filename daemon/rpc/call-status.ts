import { status } from '@grpc/grpc-js';
import { ApiError } from '../apimachinery/api-error.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { StoreError } from '../store/store.ts';
import { type CallStatus, GrpcError } from '../transport/grpc/status.ts';
import { grpcStatusOf } from './grpc-status.ts';

/** Returns the status that ends a control call whose method has failed. */
export function statusOfFailure(error: unknown, logger: Logger): CallStatus {
  if (error instanceof ApiError) return { status: grpcStatusOf(error).code, message: error.message };
  if (error instanceof GrpcError || error instanceof StoreError)
    return { status: status.FAILED_PRECONDITION, message: error.message.replace(/^etcdserver: /, '') };
  logger.error({ err: error }, 'a control call failed');
  return { status: status.INTERNAL, message: errorMessage(error) };
}

const httpCodes: Readonly<Record<number, number>> = {
  [status.OK]: 200,
  [status.CANCELLED]: 499,
  [status.INVALID_ARGUMENT]: 400,
  [status.DEADLINE_EXCEEDED]: 504,
  [status.NOT_FOUND]: 404,
  [status.ALREADY_EXISTS]: 409,
  [status.PERMISSION_DENIED]: 403,
  [status.RESOURCE_EXHAUSTED]: 429,
  [status.FAILED_PRECONDITION]: 400,
  [status.ABORTED]: 409,
  [status.OUT_OF_RANGE]: 410,
  [status.UNIMPLEMENTED]: 501,
  [status.UNAVAILABLE]: 503,
  [status.UNAUTHENTICATED]: 401,
};

/** Returns the HTTP status that stands for a gRPC status in the audit log. */
export const httpCodeOf = (grpcCode: number): number => httpCodes[grpcCode] ?? 500;
