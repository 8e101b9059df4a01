import { join } from 'node:path';
import { isApiError } from '../../apimachinery/api-error.ts';
import type { ConfigMap, Secret } from '../../apimachinery/types/core-v1.ts';
import { configmaps, secrets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { SharedInformers } from '../../client/informer.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { certificatesOf } from '../../transport/tls/bundle.ts';
import type { KeyPair } from '../../transport/tls/certificate.ts';
import type { LivePki } from './live-pki.ts';
import { readPair, writePair } from './pki.ts';

/** CAs that are rotated. Extension servers hear of the front proxy's by a ConfigMap that they watch. */
export const rotated = ['ca', 'etcd/ca', 'front-proxy-ca'] as const;

/** In this order: believe the new CA too, sign with it, forget the old one. */
export const phases = ['trust', 'sign', 'forget'] as const;
export type Phase = (typeof phases)[number];

/** A step of a rotation, as servers and agents confirm it: `<rotation>.<phase>`. */
export type Step = string;

export interface Rotation {
  readonly id: string;
  readonly phase: Phase;
  readonly next: Readonly<Record<(typeof rotated)[number], KeyPair>>;
}

export const rotationKey = { namespace: 'kube-system', name: 'balsa-authorities' };
export const confirmedKey = { namespace: 'kube-system', name: 'balsa-authorities-confirmed' };
export const stepOf = ({ id, phase }: Rotation): Step => `${id}.${phase}`;

const fieldOf = (name: string): string => name.replace('/', '-');

export function readRotation({ data = {} }: Secret): Rotation {
  const text = (field: string): string => Buffer.from(data[field] ?? '', 'base64').toString('utf8');
  const pair = (name: string): KeyPair => ({ cert: text(`${fieldOf(name)}.crt`), key: text(`${fieldOf(name)}.key`) });
  return {
    id: text('rotation'),
    phase: phases.find((phase) => phase === text('phase')) ?? 'trust',
    next: { ca: pair('ca'), 'etcd/ca': pair('etcd/ca'), 'front-proxy-ca': pair('front-proxy-ca') },
  };
}

export function writeRotation({ id, phase, next }: Rotation): Record<string, string> {
  const fields = {
    rotation: id,
    phase,
    ...Object.fromEntries(
      rotated.flatMap((name) => [
        [`${fieldOf(name)}.crt`, next[name].cert],
        [`${fieldOf(name)}.key`, next[name].key],
      ]),
    ),
  };
  return Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, Buffer.from(text).toString('base64')]));
}

/** A CA as it is to be kept in a phase: its first certificate signs, all are believed. Any phase may follow any state. */
export function caIn(phase: Phase, current: KeyPair, next: KeyPair): KeyPair {
  const [fresh] = certificatesOf(next.cert);
  const known = certificatesOf(current.cert);
  // By its key: this server may have renewed the certificate since.
  const held = known.find(({ publicKey }) => fresh?.publicKey.equals(publicKey));
  const cert = held?.toString() ?? next.cert;
  const old = known.filter((certificate) => certificate !== held).join('');
  if (phase === 'trust' && held !== known[0]) return { cert: `${old}${cert}`, key: current.key };
  return { cert: phase === 'forget' ? cert : `${cert}${old}`, key: next.key };
}

/** Remembers who has done a step, for whoever waits for all of them. */
export async function confirmStep(client: ApiClient, node: string, step: Step): Promise<void> {
  try {
    await client.create(configmaps, { metadata: { ...confirmedKey }, data: { [node]: step } });
  } catch (error) {
    if (!isApiError(error, 'AlreadyExists')) throw error;
    await client.patch(configmaps, confirmedKey, { data: { [node]: step } }, { type: 'merge' });
  }
}

export const confirmedBy = ({ data = {} }: ConfigMap, step: Step): ReadonlySet<string> =>
  new Set(Object.keys(data).filter((node) => data[node] === step));

/** Does on this server what the rotation in flight asks for, and says so. */
export class RotationFollower {
  #done: Step = '';

  /** The last step that this server has done. */
  get step(): Step {
    return this.#done;
  }

  follow(options: {
    readonly informers: SharedInformers;
    readonly client: ApiClient;
    readonly nodeName: string;
    readonly dataDir: string;
    readonly pki: LivePki;
    readonly logger: Logger;
  }): void {
    const { informers, client, nodeName, dataDir, pki, logger } = options;
    const directory = join(dataDir, 'pki');
    const apply = async (rotation: Rotation): Promise<void> => {
      const step = stepOf(rotation);
      if (step === this.#done) return;
      for (const name of rotated) {
        const current = readPair(directory, name);
        if (current === undefined) throw new Error(`the CA ${name} is missing`);
        // Rotations by versions that left this CA alone.
        if (rotation.next[name].cert === '') continue;
        const wanted = caIn(rotation.phase, current, rotation.next[name]);
        if (wanted.cert !== current.cert) writePair(directory, name, wanted);
      }
      await pki.renew(new Date());
      this.#done = step;
      logger.info({ step }, 'CA rotation in progress');
      await confirmStep(client, nodeName, step);
    };
    const applying = new Mutex();
    const take = (secret: Secret): void => {
      applying
        .run(() => apply(readRotation(secret)))
        .catch((error: unknown) => logger.error({ err: error }, 'CA rotation failed'));
    };
    const only = { namespace: rotationKey.namespace, fieldSelector: `metadata.name=${rotationKey.name}` };
    informers.informer(secrets, only).addHandler({ onAdd: take, onUpdate: take });
  }
}
