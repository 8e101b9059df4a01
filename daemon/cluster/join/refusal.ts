import type { status } from '@grpc/grpc-js';

/** A refusal that the node's user is to read. */
export class Refusal extends Error {
  readonly code: status;
  constructor(code: status, message: string) {
    super(message);
    this.code = code;
  }
}
