import { readTextFile } from '../../apimachinery/text-file.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Keyring } from '../../store/encryption/transformer.ts';
import type { ResourceRow } from '../resources/resource-row.ts';
import { type KeyringFor, parseEncryptionConfiguration } from './configuration.ts';

/** As often as kube-apiserver looks at the file. */
const pollMs = 60_000;
const root = '/registry/';

/** The keyrings of an EncryptionConfiguration file, read again when it changes: keys are rotated without a restart. */
export class EncryptionKeys {
  readonly #path: string;
  readonly #rows: readonly Pick<ResourceRow, 'handle' | 'storage'>[];
  readonly #logger: Logger;
  #text = '';
  #keyrings: ReadonlyMap<string, Keyring> = new Map();
  #keyringFor: KeyringFor = () => undefined;

  /** Throws when the file cannot be read or breaks a rule. */
  constructor(path: string, rows: readonly Pick<ResourceRow, 'handle' | 'storage'>[], logger: Logger) {
    this.#path = path;
    this.#rows = rows;
    this.#logger = logger;
    this.#load(readTextFile(path));
  }

  #load(text: string): void {
    const keyringFor = parseEncryptionConfiguration(text, this.#path);
    const keyrings = new Map<string, Keyring>();
    for (const { handle, storage } of this.#rows) {
      const keyring = keyringFor(handle);
      if (keyring !== undefined && !keyrings.has(storage)) keyrings.set(storage, keyring);
    }
    this.#keyrings = keyrings;
    this.#keyringFor = keyringFor;
    this.#text = text;
  }

  /** Reads the file again; one that is wrong changes nothing. */
  reload(): void {
    try {
      const text = readTextFile(this.#path);
      if (text === this.#text) return;
      this.#load(text);
      this.#logger.info({ path: this.#path }, 'the encryption configuration has changed');
    } catch (error) {
      this.#logger.error({ err: error, path: this.#path }, 'the new encryption configuration is not used');
    }
  }

  /** Looks at the file regularly from now on; yields how to stop. */
  follow(): () => void {
    const timer = setInterval(() => this.reload(), pollMs);
    timer.unref();
    return () => clearInterval(timer);
  }

  /** A storage has one or two elements (`services/specs`), a custom one its group and its resource. Undefined: stored as it is. */
  keyringOf(key: Buffer): Keyring | undefined {
    const path = key.toString();
    if (!path.startsWith(root)) return undefined;
    const [first = '', second = ''] = path.slice(root.length).split('/', 2);
    const builtIn = this.#keyrings.get(`${first}/${second}`) ?? this.#keyrings.get(first);
    return builtIn ?? (first.includes('.') ? this.#keyringFor({ group: first, resource: second }) : undefined);
  }
}
