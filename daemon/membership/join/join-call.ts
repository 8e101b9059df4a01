import type { TLSSocket } from 'node:tls';
import { errorMessage } from '../../lib/errors.ts';
import { httpsUrl } from '../../lib/host-port.ts';
import { setClockAdvice } from '../../lib/plausible-clock.ts';
import { GrpcSession } from '../../transport/grpc/client.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import { dateCodes, dialJoinApi, type JoinAddress, unknownCaCodes } from './join-address.ts';

/** A join waits for a change of the store's members, which needs a quorum. */
const deadlineMs = 30_000;
/** A kept connection may lead to a host that is gone. */
const keptDeadlineMs = 5000;
const maxResponseBytes = 4 << 20;

interface JoinFailure {
  /** One of `grpcStatus`. */
  readonly code: number;
  readonly details: string;
  readonly wasReached?: boolean;
  readonly isUnknownCa?: boolean;
}

/** A failed call of the join API. The message is the server's, if it has answered. */
export class JoinError extends Error {
  override readonly name = 'JoinError';
  /** The server will not have this node, however often it asks. */
  readonly isRefusal: boolean;
  /** The server was not reached, or cannot answer now. */
  readonly isUnavailable: boolean;
  /** The server was reached and cannot answer now, as when its store is slow or has no leader. */
  readonly isBusy: boolean;
  /** A rejoin has to wait until the node of that name is NotReady. */
  readonly isNodeReady: boolean;
  /** The server's certificate is of a CA that this node does not trust. */
  readonly isUnknownCa: boolean;

  constructor({ code, details, wasReached = false, isUnknownCa = false }: JoinFailure) {
    super(details);
    this.isUnavailable = code === grpcStatus.unavailable || code === grpcStatus.deadlineExceeded;
    this.isBusy = wasReached && code === grpcStatus.unavailable;
    this.isNodeReady = code === grpcStatus.aborted;
    this.isRefusal = code === grpcStatus.unauthenticated;
    this.isUnknownCa = isUnknownCa;
  }
}

/** TLS refuses a server's certificate by its dates before the server can say that the clocks differ. */
const withClockHint = (reason: string): string =>
  `the server's certificate is not valid at ${new Date().toISOString()}, the time of this host's clock: if that is wrong, ${setClockAdvice}; if not, check the server's clock (${reason})`;

/** Converts the error of a call, or of its connection. */
export function joinErrorOf(error: unknown): JoinError {
  if (error instanceof GrpcError)
    return new JoinError({ code: error.status, details: error.message, wasReached: true });
  const code = String((error as NodeJS.ErrnoException).code);
  // The error for a name with several addresses has no message.
  const reason = errorMessage(error) || code;
  return new JoinError({
    code: grpcStatus.unavailable,
    details: dateCodes.has(code) ? withClockHint(reason) : reason,
    isUnknownCa: unknownCaCodes.has(code),
  });
}

/** A method of `JoinService`. */
interface JoinMethod<In, Out> {
  readonly path: string;
  readonly requestSerialize: (request: In) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Out;
}

/** Makes one call. Rejects with a `JoinError`. */
export type Caller = <In, Out>(method: JoinMethod<In, Out>, request: In) => Promise<Out>;

/** A connection to a server's join API, made by the first call. It takes one call at a time. */
class JoinConnection {
  readonly #address: JoinAddress;
  readonly #ca: string;
  #open: { readonly socket: TLSSocket; readonly session: GrpcSession } | undefined;

  constructor(address: JoinAddress, ca: string) {
    this.#address = address;
    this.#ca = ca;
  }

  get isOpen(): boolean {
    return this.#open?.socket.writable === true;
  }

  caller(timeoutMs: number): Caller {
    return async ({ path, requestSerialize, responseDeserialize }, request) => {
      const bytes = requestSerialize(request);
      try {
        const session = this.#open !== undefined && this.isOpen ? this.#open.session : await this.#connect(timeoutMs);
        return responseDeserialize(await session.call(path, bytes, timeoutMs));
      } catch (error) {
        throw joinErrorOf(error);
      }
    };
  }

  close(): void {
    this.#open?.session.close();
    this.#open?.socket.destroy();
  }

  async #connect(timeoutMs: number): Promise<GrpcSession> {
    const { host, port } = this.#address;
    const socket = await dialJoinApi(this.#address, { ca: this.#ca, ALPNProtocols: ['h2'] }, timeoutMs);
    const session = new GrpcSession({ url: httpsUrl(host, port), socket, isThirdParty: true, maxResponseBytes });
    this.#open = { socket, session };
    return session;
  }
}

/** Connects to a server's join API, whose CA is `ca`, for as long as `use` takes. */
export async function callJoinServer<Result>(
  address: JoinAddress,
  ca: string,
  use: (call: Caller) => Promise<Result>,
): Promise<Result> {
  const connection = new JoinConnection(address, ca);
  try {
    return await use(connection.caller(deadlineMs));
  } finally {
    connection.close();
  }
}

/** Keeps the connection of the last call that succeeded: a handshake costs a server more than a membership check. */
export class KeptJoinConnection {
  #kept: { readonly key: string; readonly connection: JoinConnection } | undefined;

  /** As `callJoinServer`, for one call at a time that may be repeated. */
  readonly call: typeof callJoinServer = async (address, ca, use) => {
    const key = `${address.host} ${address.port} ${ca}`;
    if (this.#kept?.key === key && this.#kept.connection.isOpen) {
      try {
        return await use(this.#kept.connection.caller(keptDeadlineMs));
      } catch {
        // The call on a new connection reports what is wrong, unless it was this connection.
        this.close();
      }
    }
    const connection = new JoinConnection(address, ca);
    try {
      const result = await use(connection.caller(deadlineMs));
      this.close();
      this.#kept = { key, connection };
      return result;
    } catch (error) {
      connection.close();
      throw error;
    }
  };

  close(): void {
    this.#kept?.connection.close();
    this.#kept = undefined;
  }
}
