import {
  type CallOptions,
  type ClientUnaryCall,
  connectivityState,
  credentials,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { JoinClient } from '../../../proto/generated/balsa/join/v1/join.ts';
import { hostOf, hostPort } from '../../lib/host-port.ts';
import { setClockAdvice } from '../../lib/plausible-clock.ts';
import { controlChannel } from '../../transport/grpc/channel-options.ts';

export const defaultJoinPort = 6441;
/** A join waits for a change of the store's members, which needs a quorum. */
const deadlineMs = 30_000;
/** A kept connection may lead to a host that is gone. */
const keptDeadlineMs = 5000;

export interface JoinAddress {
  readonly host: string;
  readonly port: number;
}

/** Reads the value of `--join`. An https:// URL is that of the API, as in a kubeconfig or K3S_URL, so its port does not count. */
export function parseJoinAddress(text: string): JoinAddress {
  if (text.startsWith('https://') && URL.canParse(text)) return { host: hostOf(text), port: defaultJoinPort };
  const url = `balsa://${text}`;
  if (text.includes('://') || !URL.canParse(url))
    throw new Error(`--join: ${JSON.stringify(text)} is not <host>[:<port>]`);
  const { port } = new URL(url);
  return { host: hostOf(url), port: port === '' ? defaultJoinPort : Number(port) };
}

/** TLS refuses a server's certificate by its dates before the server can say that the clocks differ. */
const withClockHint = (details: string): string =>
  /certificate (is not yet valid|has expired)/.test(details)
    ? `the server's certificate is not valid at ${new Date().toISOString()}, the time of this host's clock: if that is wrong, ${setClockAdvice}; if not, check the server's clock (${details})`
    : details;

/** Whether a TLS handshake failed because the server's certificate is of a CA that this node does not trust. */
export const isUnknownCa = (message: string): boolean =>
  /self.signed certificate|unable to (verify the first|get (local )?issuer) certificate|certificate signature failure/.test(
    message,
  );

/** What a server answered instead, in its words. */
export class JoinError extends Error {
  override readonly name = 'JoinError';
  /** The server will not have this node, however often it asks. */
  readonly isRefusal: boolean;
  /** The server was not reached, or cannot answer now. */
  readonly isUnavailable: boolean;
  /** A rejoin has to wait until the node of that name is NotReady. */
  readonly isNodeReady: boolean;

  constructor({ code, details }: Pick<ServiceError, 'code' | 'details'>) {
    super(withClockHint(details));
    this.isUnavailable = code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED;
    this.isNodeReady = code === status.ABORTED;
    this.isRefusal = code === status.UNAUTHENTICATED;
  }
}

/** Makes one call; what the server refuses is thrown with the server's words alone. */
export type Caller = <Out>(
  send: (
    client: JoinClient,
    options: CallOptions,
    done: (error: ServiceError | null, reply: Out) => void,
  ) => ClientUnaryCall,
) => Promise<Out>;

const connectTo = ({ host, port }: JoinAddress, ca: string): JoinClient =>
  new JoinClient(hostPort(host, port), credentials.createSsl(Buffer.from(ca)), controlChannel);

const callerOf =
  (client: JoinClient, timeoutMs: number): Caller =>
  (send) =>
    new Promise((resolve, reject) => {
      send(client, { deadline: Date.now() + timeoutMs }, (error, reply) =>
        error === null ? resolve(reply) : reject(new JoinError(error)),
      );
    });

/** Connects to a server's join API, whose CA is `ca`, for as long as `use` takes. */
export async function callJoinServer<Result>(
  address: JoinAddress,
  ca: string,
  use: (call: Caller) => Promise<Result>,
): Promise<Result> {
  const client = connectTo(address, ca);
  try {
    return await use(callerOf(client, deadlineMs));
  } finally {
    client.close();
  }
}

/** Keeps the connection of the last call that succeeded: a handshake costs a server more than a membership check. */
export class KeptJoinConnection {
  #kept: { readonly key: string; readonly client: JoinClient } | undefined;

  /** As `callJoinServer`, for one call at a time that may be repeated. */
  readonly call: typeof callJoinServer = async (address, ca, use) => {
    const key = `${address.host} ${address.port} ${ca}`;
    const kept = this.#kept?.key === key ? this.#kept.client : undefined;
    if (kept?.getChannel().getConnectivityState(false) === connectivityState.READY) {
      try {
        return await use(callerOf(kept, keptDeadlineMs));
      } catch {
        // The call on a new connection reports what is wrong, unless it was this connection.
        this.close();
      }
    }
    const client = connectTo(address, ca);
    try {
      const result = await use(callerOf(client, deadlineMs));
      this.close();
      this.#kept = { key, client };
      return result;
    } catch (error) {
      client.close();
      throw error;
    }
  };

  close(): void {
    this.#kept?.client.close();
    this.#kept = undefined;
  }
}
