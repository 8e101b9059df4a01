import type { Config } from '../config/options.ts';
import type { Keyrings } from '../store/encryption/encrypted-store.ts';
import { aesGcm, identityTransformer, Keyring } from '../store/encryption/transformer.ts';
import { addToKeyFile, readKeyFile } from './key-file.ts';
import { isKeyName, type KeySet, mergeKeys, nextKey } from './key-set.ts';

export const secretsRange = { key: Buffer.from('/registry/secrets/'), rangeEnd: Buffer.from('/registry/secrets0') };

/** The name of the key that a stored value is encrypted with; empty: it is plain. */
export const keyNameOf = (stored: Buffer): string =>
  /^k8s:enc:[^:]+:[^:]+:([^:]*):/.exec(stored.toString('latin1', 0, 256))?.[1] ?? '';

/**
 * The keys that this server encrypts Secrets with, for an `encryptedStore` below the API server. With
 * `--encryption-provider-config` they only decrypt what they encrypted earlier, and that configuration decides the rest.
 */
export class SecretsKeys implements Keyrings {
  hasProviderConfig: boolean;
  readonly #dataDir: string;
  #set: KeySet;
  #keyring: Keyring;

  /** Throws when the key file is damaged. */
  constructor({ dataDir, encryptionProviderConfig }: Pick<Config, 'dataDir' | 'encryptionProviderConfig'>) {
    this.hasProviderConfig = encryptionProviderConfig !== '';
    this.#dataDir = dataDir;
    this.#set = readKeyFile(dataDir);
    this.#keyring = this.#makeKeyring();
  }

  get set(): KeySet {
    return this.#set;
  }

  /** Follows a change of the cluster's settings. */
  configure({ encryptionProviderConfig }: Pick<Config, 'encryptionProviderConfig'>): void {
    this.hasProviderConfig = encryptionProviderConfig !== '';
    this.#keyring = this.#makeKeyring();
  }

  /** Uses further keys, once they are on disk. */
  add(keys: KeySet): void {
    this.#set = addToKeyFile(this.#dataDir, mergeKeys(this.#set, keys));
    this.#keyring = this.#makeKeyring();
  }

  /** For a new cluster, while this is its only server. */
  createFirst(): void {
    if (this.hasProviderConfig || this.#set.active !== '') return;
    const key = nextKey(this.#set);
    this.add({ format: 1, active: key.name, keys: [key] });
  }

  /** Throws DecryptionError for a value of a Balsa key that is missing or does not fit. Other values are returned as they are. */
  readonly open = (stored: Buffer, path: Buffer): Buffer =>
    isKeyName(keyNameOf(stored)) ? this.#keyring.open(stored, path) : stored;

  readonly seal = (value: Buffer, path: Buffer): Buffer => this.#keyring.seal(value, path);

  keyringOf(key: Buffer): Pick<Keyring, 'seal' | 'open'> | undefined {
    return hasPrefix(key, secretsRange.key) ? this : undefined;
  }

  #makeKeyring(): Keyring {
    const { keys, active } = this.#set;
    const all = new Map(keys.map(({ name, secret }) => [name, aesGcm(name, Buffer.from(secret, 'base64'))]));
    const first = this.hasProviderConfig ? undefined : all.get(active);
    return new Keyring([first ?? identityTransformer, ...all.values()]);
  }
}

/** Runs for every write and event of the store, so it makes no view and no native call. */
function hasPrefix(key: Buffer, prefix: Buffer): boolean {
  for (let at = prefix.length - 1; at >= 0; at--) if (key[at] !== prefix[at]) return false;
  return true;
}
