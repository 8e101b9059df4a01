// compat(0.1.1): Releases up to 0.1.1 hand out new CAs in a Secret, and leave the keys there.

import { unlessNotFound } from '../apimachinery/api-error.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import { secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { hasReached, phaseOf, type RotationStep, stepOf } from '../transport/tls/rotation-step.ts';
import { caRows } from './layout.ts';
import type { LivePki } from './live-pki.ts';
import type { Pki } from './pki.ts';
import { writeCas } from './rotation.ts';
import { confirmedBy, confirmStep } from './rotation-record.ts';

export const rotationKey = { namespace: 'kube-system', name: 'balsa-authorities' };

const field = ({ data = {} }: Secret, name: string): string =>
  Buffer.from(data[name.replace('/', '-')] ?? '', 'base64').toString('utf8');

const casIn = (secret: Secret): Partial<Pki['cas']> =>
  Object.fromEntries(
    caRows
      .map(({ name }) => [name, { cert: field(secret, `${name}.crt`), key: field(secret, `${name}.key`) }] as const)
      .filter(([, { cert }]) => cert !== ''),
  );

interface FollowerOptions {
  readonly informers: SharedInformers;
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly servers: () => Promise<readonly { readonly name: string }[]>;
  readonly pki: LivePki;
  readonly logger: Logger;
}

/** Takes part in a rotation that a server of such a release runs, and removes the keys from the Secret after it. */
export class RotationSecretFollower {
  /** The last step that this server has done. */
  step: RotationStep = '';
  readonly #options: FollowerOptions;
  readonly #loop: SyncLoop;

  constructor(options: FollowerOptions) {
    const { informers, logger } = options;
    this.#options = options;
    const retries = { minInterval: 200, maxInterval: 86_400_000, failure: 'CA rotation failed' };
    this.#loop = new SyncLoop({ sync: () => this.#sync(), ...retries, logger });
    const request = (): void => this.#loop.request();
    const only = { namespace: rotationKey.namespace, fieldSelector: `metadata.name=${rotationKey.name}` };
    informers.informer(secrets, only).addHandler({ onAdd: request, onUpdate: request });
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #sync(): Promise<void> {
    const { client, nodeName, pki, servers } = this.#options;
    const secret = await unlessNotFound(client.get(secrets, rotationKey));
    if (secret === undefined) return;
    const id = field(secret, 'rotation');
    const step = `${id}.${field(secret, 'phase')}`;
    const phase = phaseOf(step) ?? 'trust';
    const cas = casIn(secret);
    // A restored snapshot may hold a finished rotation to CAs that this server does not have. They stay retired.
    if (cas.ca !== undefined && (phase !== 'forget' || hasReached(pki.cas.ca.cert, stepOf(cas.ca.cert, 'trust'))))
      await pki.change((directory) => writeCas(directory, phase, cas));
    this.step = step;
    await confirmStep(client, nodeName, step);
    if (phase !== 'forget' || cas.ca === undefined) return;
    const behind = await confirmedBy(client, `${id}.sign`);
    if ((await servers()).some(({ name }) => behind.has(name))) return;
    // compat(0.1.1): Older servers need these two to answer agents.
    const data = Object.entries(secret.data ?? {}).filter(([name]) => name === 'rotation' || name === 'phase');
    await client.update(secrets, { ...secret, data: Object.fromEntries(data) });
  }
}
