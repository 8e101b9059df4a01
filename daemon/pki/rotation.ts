import { join } from 'node:path';
import { apiError } from '../apimachinery/api-error.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Logger } from '../lib/logger.ts';
import { Mutex } from '../lib/mutex.ts';
import { writeSecretFile } from '../lib/replace-file.ts';
import { certificatesOf, publicKeysOf } from '../transport/tls/bundle.ts';
import { createCa, createSigningKey, type KeyPair } from '../transport/tls/certificate.ts';
import { type Phase, phaseOf, type RotationStep } from '../transport/tls/rotation-step.ts';
import { addSuccessors, signSuccessor } from './ca-successors.ts';
import { addCrossSigned, crossSignedFile } from './cross-signed.ts';
import { publicKeyOf, retiredCasFile } from './damaged-keys.ts';
import { caRows } from './layout.ts';
import type { LivePki } from './live-pki.ts';
import { type Pki, readOptional, readPair, retiredKeysFile, writePair } from './pki.ts';
import { requireCurrentStep } from './rotation-record.ts';

/** The keys that a rotation replaces. They go from server to server, and never into the store. */
export type ClusterKeys = Pick<Pki, 'cas' | 'serviceAccount'>;

/** A rotation that makes no progress for this long is reported. */
const stalledMs = 120_000;

export async function createClusterKeys(): Promise<ClusterKeys> {
  const cas = caRows.map(async ({ name, commonName }) => [name, await createCa(commonName, new Date())]);
  return { cas: Object.fromEntries(await Promise.all(cas)), serviceAccount: await createSigningKey() };
}

/** A CA as it is to be kept in a phase: its first certificate signs, all are believed. Any phase may follow any state. */
export function caIn(phase: Phase, current: KeyPair, next: KeyPair): KeyPair {
  const [fresh] = certificatesOf(next.cert);
  const known = certificatesOf(current.cert);
  // The CA is matched by its key, because this server may have renewed the certificate since.
  const held = known.find(({ publicKey }) => fresh?.publicKey.equals(publicKey));
  const cert = held?.toString() ?? next.cert;
  const old = known.filter((certificate) => certificate !== held).join('');
  if (phase === 'trust' && held !== known[0]) return { cert: `${old}${cert}`, key: current.key };
  return { cert: phase === 'forget' ? cert : `${cert}${old}`, key: next.key };
}

/** Brings the CAs in the PKI directory to a phase. */
export async function writeCas(directory: string, phase: Phase, cas: Partial<Pki['cas']>): Promise<void> {
  const retired: string[] = [];
  for (const { name } of caRows) {
    const [current, next] = [readPair(directory, name), cas[name]];
    if (current === undefined) throw new Error(`the CA ${name} is missing from ${directory}`);
    if (next === undefined) continue;
    const wanted = caIn(phase, current, next);
    if (name === 'ca' && wanted.key !== current.key) {
      const chain = await addCrossSigned(readOptional(directory, crossSignedFile), current, next.cert);
      writeSecretFile(join(directory, crossSignedFile), chain);
      addSuccessors(directory, signSuccessor(current.key, next.cert));
    }
    if (wanted.cert !== current.cert) writePair(directory, name, wanted);
    const kept = certificatesOf(wanted.cert).map(publicKeyOf);
    retired.push(
      ...certificatesOf(current.cert)
        .map(publicKeyOf)
        .filter((key) => !kept.includes(key)),
    );
  }
  if (retired.length > 0)
    writeSecretFile(join(directory, retiredCasFile), readOptional(directory, retiredCasFile) + retired.join(''));
}

/** `sa.key` signs, and each key in `sa.pub` verifies. */
function writeSigningKey(directory: string, phase: Phase, next: Pki['serviceAccount']): void {
  const write = (file: string, keys: readonly string[]): void =>
    writeSecretFile(join(directory, file), [...new Set(keys)].join(''));
  const old = publicKeysOf(readOptional(directory, 'sa.pub')).filter((key) => key !== next.publicKey);
  if (phase === 'forget') write(retiredKeysFile, [...publicKeysOf(readOptional(directory, retiredKeysFile)), ...old]);
  write('sa.pub', [...(phase === 'forget' ? [] : old), next.publicKey]);
  if (phase !== 'trust') write('sa.key', [next.privateKey]);
}

/** One server's part in a rotation. */
export class ServerRotation {
  readonly #pki: LivePki;
  readonly #logger: Logger;
  readonly #steps = new Mutex();
  #steppedAt = performance.now();

  constructor(pki: LivePki, logger: Logger) {
    this.#pki = pki;
    this.#logger = logger;
  }

  /** Resolves when the step is on disk and in use. Refuses one of a rotation that another has superseded. */
  takeStep(client: ApiClient, step: RotationStep, keys: ClusterKeys): Promise<void> {
    return this.#steps.run(async () => {
      const phase = phaseOf(step);
      if (phase === undefined) throw apiError('BadRequest', `${JSON.stringify(step)} is no step of a rotation`);
      await requireCurrentStep(client, step);
      await this.#pki.change(async (directory) => {
        await writeCas(directory, phase, keys.cas);
        writeSigningKey(directory, phase, keys.serviceAccount);
      });
      this.#steppedAt = performance.now();
      this.#logger.info({ step }, 'CA rotation in progress');
    });
  }

  problem(now: number = performance.now()): string | undefined {
    if (publicKeysOf(this.#pki.serviceAccount.publicKey).length < 2 || now - this.#steppedAt < stalledMs)
      return undefined;
    return 'a CA rotation has not finished, so the old keys are still valid: unless it is running, run balsactl ca rotate again';
  }
}
