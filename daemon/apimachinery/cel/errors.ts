/** An expression that does not compile; the message is shown after `compilation failed: `. */
export class CelCompileError extends Error {
  override readonly name: string = 'CelCompileError';
}

/** An expression that failed on the values it was given. */
export class CelRuntimeError extends Error {
  override readonly name: string = 'CelRuntimeError';

  constructor(message: string) {
    // To CEL an error is a value, of which a loop may make thousands. Where it was made says nothing, and costs the most.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** An expression that cost more than it may. */
export class CelCostError extends CelRuntimeError {
  override readonly name = 'CelCostError';

  constructor() {
    super('operation cancelled: actual cost limit exceeded');
  }
}

/** No overload of an operator or function takes the values that it was given. */
export class CelOverloadError extends CelRuntimeError {
  constructor(call?: string) {
    super(call === undefined ? 'no such overload' : `no such overload: ${call}`);
  }
}

export function noSuchOverload(call?: string): never {
  throw new CelOverloadError(call);
}

export function fail(message: string): never {
  throw new CelRuntimeError(message);
}
