import { errorMessage } from '../../lib/errors.ts';

/** gRPC status numbers, as https://grpc.io/docs/guides/status-codes names them. */
export const grpcStatus = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

/** A call that ends with a status other than OK. */
export class GrpcError extends Error {
  override readonly name = 'GrpcError';
  readonly status: number;
  readonly reason: string | undefined;
  constructor(status: number, message: string, reason?: string) {
    super(message);
    this.status = status;
    this.reason = reason;
  }
}

/** Returns the failed call that `error` is, or that it stands for, as the errors of balsactl's ApiClient do. */
export function grpcErrorOf(error: unknown): GrpcError | undefined {
  return error instanceof GrpcError ? error : (error as { grpcError?: GrpcError } | undefined)?.grpcError;
}

export function hasStatus(error: unknown, ...statuses: readonly number[]): boolean {
  const call = grpcErrorOf(error);
  return call !== undefined && statuses.includes(call.status);
}

/** How a call ends: one of `grpcStatus`, and why. */
export interface CallStatus {
  readonly status: number;
  readonly message: string;
  /** The reason of a Kubernetes Status, such as `AlreadyExists`. Several reasons share one status. */
  readonly reason?: string | undefined;
}

export const reasonTrailer = 'kubernetes-reason';

export function statusOf(error: unknown): CallStatus {
  if (error instanceof GrpcError) return { status: error.status, message: error.message };
  return { status: grpcStatus.internal, message: errorMessage(error) };
}

/** Returns the error for a method path that is not in `paths`. */
export function unimplemented(path: string, paths: Iterable<string>): GrpcError {
  const [, service = '', method = ''] = path.split('/');
  const isKnown = [...paths].some((each) => each.startsWith(`/${service}/`));
  const what = isKnown ? `unknown method ${method} for service ${service}` : `unknown service ${service}`;
  return new GrpcError(grpcStatus.unimplemented, what);
}

/** `grpc-message` is percent-encoded outside of printable ASCII. */
export function encodeMessage(message: string): string {
  let encoded = '';
  for (const byte of Buffer.from(message)) {
    const plain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += plain ? String.fromCharCode(byte) : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return encoded;
}
