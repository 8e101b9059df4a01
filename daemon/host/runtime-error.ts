/** gRPC status codes, as Go names them in messages. */
export const rpcCodes = [
  'OK',
  'Canceled',
  'Unknown',
  'InvalidArgument',
  'DeadlineExceeded',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'ResourceExhausted',
  'FailedPrecondition',
  'Aborted',
  'OutOfRange',
  'Unimplemented',
  'Internal',
  'Unavailable',
  'DataLoss',
  'Unauthenticated',
] as const;

export type RpcCode = (typeof rpcCodes)[number];

/** A failed call; its message has the form that users know from upstream's events. */
export class RuntimeError extends Error {
  override readonly name = 'RuntimeError';
  readonly code: RpcCode;
  readonly details: string;

  constructor(code: RpcCode, details: string) {
    super(`rpc error: code = ${code} desc = ${details}`);
    this.code = code;
    this.details = details;
  }
}

export function isRuntimeError(error: unknown, code?: RpcCode): error is RuntimeError {
  return error instanceof RuntimeError && (code === undefined || error.code === code);
}
