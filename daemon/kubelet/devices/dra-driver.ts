import { connect } from 'node:net';
import { type Claim, type Device, DRAPluginService as Plugin } from '../../../proto/generated/dra/v1/api.ts';
import { errorMessage } from '../../lib/errors.ts';
import { own } from '../../lib/own-keys.ts';
import { connectUnary, type Method } from '../unary-client.ts';

const callTimeoutMs = 45_000;
/** The preferred one first. */
const apiVersions = ['v1', 'v1beta1'];

/** One process of a DRA driver. A rolling update has two at a time. */
export class DraDriver {
  readonly name: string;
  readonly #socket: string;
  readonly #apiVersion: string;

  /** Throws unless one of the driver's `services` is supported. */
  constructor(name: string, socket: string, services: readonly string[]) {
    const apiVersion = apiVersions.find((version) => services.includes(`${version}.DRAPlugin`));
    if (apiVersion === undefined) {
      const supported = apiVersions.map((version) => `${version}.DRAPlugin`).join(', ');
      throw new Error(
        `DRA driver ${name} offers [${services.join(', ')}], and the kubelet needs one of [${supported}]`,
      );
    }
    this.name = name;
    this.#socket = socket;
    this.#apiVersion = apiVersion;
  }

  /** A process that was killed leaves its sockets behind. */
  isListening(): Promise<boolean> {
    return new Promise((resolve) => {
      const socket = connect(this.#socket, () => {
        socket.destroy();
        resolve(true);
      });
      // EAGAIN: its backlog is full.
      socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'EAGAIN'));
    });
  }

  async prepare(claim: Claim, signal?: AbortSignal): Promise<Device[]> {
    return (await this.#call('NodePrepareResources', Plugin.nodePrepareResources, claim, signal)).devices;
  }

  async unprepare(claim: Claim): Promise<void> {
    await this.#call('NodeUnprepareResources', Plugin.nodeUnprepareResources, claim);
  }

  /** Calls are rare, so each has its own connection. */
  async #call<Result extends { error: string }>(
    name: string,
    method: Method<{ claims: Claim[] }, { claims: Record<string, Result> }>,
    claim: Claim,
    signal?: AbortSignal,
  ): Promise<Result> {
    using client = connectUnary(`unix://${this.#socket}`);
    const path = method.path.replace('.v1.', `.${this.#apiVersion}.`);
    try {
      const { claims } = await client.call({ ...method, path }, { claims: [claim] }, callTimeoutMs, signal);
      const result = own(claims, claim.uid);
      if (result === undefined) throw new Error('the response leaves out the claim');
      if (result.error !== '') throw new Error(result.error);
      return result;
    } catch (error) {
      throw new Error(`${name} of driver ${this.name} failed for ResourceClaim ${claim.name}: ${errorMessage(error)}`);
    }
  }
}
