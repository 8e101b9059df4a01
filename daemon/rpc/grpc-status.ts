import { status } from '@grpc/grpc-js';
import type { ApiError } from '../apimachinery/api-error.ts';

/** HTTP status of the Kubernetes API to the gRPC code that means the same. */
const grpcCodes: Readonly<Record<number, status>> = {
  400: status.INVALID_ARGUMENT,
  401: status.UNAUTHENTICATED,
  403: status.PERMISSION_DENIED,
  404: status.NOT_FOUND,
  409: status.ABORTED,
  410: status.OUT_OF_RANGE,
  422: status.INVALID_ARGUMENT,
  429: status.RESOURCE_EXHAUSTED,
  503: status.UNAVAILABLE,
  504: status.DEADLINE_EXCEEDED,
};

export const grpcStatusOf = (error: ApiError): { code: status; details: string } => ({
  code: grpcCodes[error.code] ?? status.UNKNOWN,
  details: error.message,
});
