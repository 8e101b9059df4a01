import { grpcStatus } from './status.ts';

/** Each gRPC status, its HTTP status in the audit log, and the statuses of the Kubernetes API that become it. */
const statuses: readonly { grpc: number; audited: number; from?: readonly number[] }[] = [
  { grpc: grpcStatus.ok, audited: 200 },
  { grpc: grpcStatus.cancelled, audited: 499 },
  { grpc: grpcStatus.invalidArgument, audited: 400, from: [400, 422] },
  { grpc: grpcStatus.deadlineExceeded, audited: 504, from: [504] },
  { grpc: grpcStatus.notFound, audited: 404, from: [404] },
  { grpc: grpcStatus.alreadyExists, audited: 409 },
  { grpc: grpcStatus.permissionDenied, audited: 403, from: [403] },
  { grpc: grpcStatus.resourceExhausted, audited: 429, from: [429] },
  { grpc: grpcStatus.failedPrecondition, audited: 400 },
  { grpc: grpcStatus.aborted, audited: 409, from: [409] },
  { grpc: grpcStatus.outOfRange, audited: 410, from: [410] },
  { grpc: grpcStatus.unimplemented, audited: 501 },
  { grpc: grpcStatus.unavailable, audited: 503, from: [503] },
  { grpc: grpcStatus.unauthenticated, audited: 401, from: [401] },
];

export const grpcStatusOf = (error: { code: number; message: string }): { code: number; details: string } => ({
  code: statuses.find(({ from }) => from?.includes(error.code))?.grpc ?? grpcStatus.unknown,
  details: error.message,
});

export const httpCodeOf = (status: number): number => statuses.find(({ grpc }) => grpc === status)?.audited ?? 500;
