import { errorMessage } from '../../daemon/lib/errors.ts';
import type { CallOptions, Channel, GrpcChannel } from '../../daemon/transport/grpc/channel.ts';
import { grpcStatus } from '../../daemon/transport/grpc/status.ts';
import type { KeyPair } from '../../daemon/transport/tls/certificate.ts';
import { ExplainedError } from '../command-line/exit-codes.ts';
import type { UserCredentials } from './credentials/user-credentials.ts';

/** The call was not sent, so this is not a refusal by the server. */
function failLocally(error: unknown): never {
  throw new ExplainedError(grpcStatus.unauthenticated, errorMessage(error));
}

/** A channel whose calls carry the current credentials of a kubeconfig's user. */
export class UserChannel implements Channel {
  readonly #user: UserCredentials;
  readonly #open: (certificate: KeyPair | undefined) => GrpcChannel;
  #certificate: KeyPair | undefined;
  #channel: GrpcChannel;

  constructor(user: UserCredentials, open: (certificate: KeyPair | undefined) => GrpcChannel) {
    this.#user = user;
    this.#open = open;
    this.#certificate = user.certificate();
    this.#channel = open(this.#certificate);
  }

  get isConnecting(): boolean {
    return !this.#channel.isConnected && !this.#channel.isClosed;
  }

  async *call(
    path: string,
    requests: Buffer | AsyncIterable<Buffer>,
    options: CallOptions = {},
  ): AsyncGenerator<Buffer> {
    try {
      this.#followCertificate();
    } catch (error) {
      failLocally(error);
    }

    // A function, so that a token is fetched and sent only when the server is verified.
    const headers = async () => ({ ...options.headers, ...(await this.#user.headers().catch(failLocally)) });
    yield* this.#channel.call(path, requests, { ...options, headers });
  }

  /** An exec plugin's new certificate needs a new connection. Running streams keep the old connection. */
  #followCertificate(): void {
    if (this.#channel.isClosed) return;
    const certificate = this.#user.certificate();
    if (certificate?.cert === this.#certificate?.cert) return;

    const old = this.#channel;
    this.#channel = this.#open(certificate);
    this.#certificate = certificate;
    old[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.#channel[Symbol.dispose]();
  }
}
