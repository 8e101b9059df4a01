import { generateKeyPair, type KeyObject, sign } from 'node:crypto';
import { promisify } from 'node:util';
import { podKeyTypes } from '../../../apimachinery/pod-keys.ts';
import { derTags, encodeDer } from '../../../lib/der.ts';
import { FairMutex } from '../../../lib/mutex.ts';

export interface PodKey {
  readonly privateKey: KeyObject;
  /** A PKCS#10 request with nothing but the public key, as DER in base64. */
  readonly stubRequest: string;
}

interface KeyPair {
  readonly privateKey: KeyObject;
  readonly publicKey: KeyObject;
}

/** Node's types have an overload for each kind of key. */
const generate = promisify(generateKeyPair) as (type: string, options: object) => Promise<KeyPair>;

/** An RSA key takes seconds on one of the few threads that also serve the file system, so only one is made at a time. */
const slowKeys = new FairMutex();

const noAttributes = encodeDer(0xa0);

export async function createPodKey(keyType: string, namespace: string, signal: AbortSignal): Promise<PodKey> {
  const known = podKeyTypes.get(keyType);
  if (known === undefined) throw new Error(`unknown key type ${JSON.stringify(keyType)}`);
  const { type, algorithm, hash, ...options } = known;
  const create = (): Promise<KeyPair> => {
    signal.throwIfAborted();
    return generate(type, options);
  };
  const { privateKey, publicKey } = await (type === 'rsa' ? slowKeys.run(namespace, create) : create());

  const zero = Buffer.from([0]);
  const [version, subject] = [encodeDer(derTags.integer, zero), encodeDer(derTags.sequence)];
  const key = publicKey.export({ type: 'spki', format: 'der' });
  const info = encodeDer(derTags.sequence, version, subject, key, noAttributes);
  // The first byte of a bit string counts its unused bits.
  const signature = encodeDer(derTags.bitString, zero, sign(hash, info, privateKey));
  const request = encodeDer(derTags.sequence, info, Buffer.from(algorithm, 'hex'), signature);
  return { privateKey, stubRequest: request.toString('base64') };
}
