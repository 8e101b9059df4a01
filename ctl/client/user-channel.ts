import {
  type ChannelInterface,
  connectivityState,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import type { KeyPair } from '../../daemon/transport/tls/certificate.ts';
import { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import type { UserCredentials } from './credentials/user-credentials.ts';
import { messageOf } from './errors.ts';
import { whoAmI } from './who-am-i.ts';

type Call = ReturnType<ChannelInterface['createCall']>;

/**
 * A gRPC channel whose calls carry the current credentials of a kubeconfig's user. An interceptor would not do:
 * it cannot replace a client certificate, and other clients that share the channel would lack it.
 */
export class UserChannel implements ChannelInterface {
  /** Why a call was last ended before it was sent. That is not a refusal by the server. */
  localFailure: string | undefined;
  readonly #user: UserCredentials;
  readonly #open: (certificate: KeyPair | undefined) => ChannelInterface;
  #certificate: KeyPair | undefined;
  #channel: ChannelInterface;
  #isImpersonationChecked = false;

  constructor(user: UserCredentials, open: (certificate: KeyPair | undefined) => ChannelInterface) {
    this.#user = user;
    this.#open = open;
    this.#certificate = user.certificate();
    this.#channel = open(this.#certificate);
  }

  createCall(...args: Parameters<ChannelInterface['createCall']>): Call {
    const fail = (error: unknown): void => {
      const { code } = error as Partial<ServiceError>;
      if (code === undefined) this.localFailure = messageOf(error);
      call.cancelWithStatus(code ?? status.UNAUTHENTICATED, messageOf(error));
    };
    try {
      this.#followCertificate();
    } catch (error) {
      // The call has no listener yet.
      queueMicrotask(() => fail(error));
    }

    const call = this.#channel.createCall(...args);
    // grpc-js asks for this metadata once it has a connection to a verified server.
    call.setCredentials(
      credentials.createFromMetadataGenerator((_, done) => {
        this.#metadata().then((metadata) => done(null, metadata), fail);
      }),
    );
    return call;
  }

  /** An exec plugin's new certificate needs a new connection. Running streams keep the old connection. */
  #followCertificate(): void {
    if (this.getConnectivityState(false) === connectivityState.SHUTDOWN) return;
    const certificate = this.#user.certificate();
    if (certificate?.cert === this.#certificate?.cert) return;

    const old = this.#channel;
    this.#channel = this.#open(certificate);
    this.#certificate = certificate;
    old.close();
  }

  async #metadata(): Promise<Metadata> {
    const metadata = new Metadata();
    for (const [name, values] of Object.entries(await this.#user.headers())) {
      try {
        for (const value of [values].flat()) metadata.add(name, value);
      } catch {
        throw new Error(
          `the kubeconfig asks for the header ${name} with characters that gRPC cannot carry: use kubectl`,
        );
      }
    }
    await this.#checkImpersonation(metadata);
    return metadata;
  }

  /** compat(0.4.0): An older server ignores impersonation, and would act with all rights of the certificate. */
  async #checkImpersonation(metadata: Metadata): Promise<void> {
    const { impersonated } = this.#user;
    if (impersonated === undefined || this.#certificate === undefined || this.#isImpersonationChecked) return;

    const client = new ControlClient('', credentials.createInsecure(), { channelOverride: this.#channel });
    if ((await whoAmI(client, metadata)) !== impersonated)
      throw new Error(
        `the kubeconfig has "as: ${impersonated}", which a server of 0.4.0 or earlier ignores for balsactl\nhint: upgrade the servers, or use kubectl`,
      );

    // The next connection may lead to another server.
    this.#isImpersonationChecked = true;
    this.watchConnectivityState(connectivityState.READY, Infinity, () => (this.#isImpersonationChecked = false));
  }

  close(): void {
    this.#channel.close();
  }

  getTarget(): string {
    return this.#channel.getTarget();
  }

  getConnectivityState(tryToConnect: boolean): connectivityState {
    return this.#channel.getConnectivityState(tryToConnect);
  }

  watchConnectivityState(...args: Parameters<ChannelInterface['watchConnectivityState']>): void {
    this.#channel.watchConnectivityState(...args);
  }

  getChannelzRef(): ReturnType<ChannelInterface['getChannelzRef']> {
    return this.#channel.getChannelzRef();
  }
}
