import { type ApiError, apiError } from '../../apimachinery/api-error.ts';
import { unreadableCause } from '../../apimachinery/unreadable-error.ts';
import { encodeForStore, StoredObject } from '../registry/stored-object.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { qualifiedResource } from '../status-errors.ts';

/** The keys that Balsa makes for a cluster's Secrets (secrets-encryption/key-set.ts). */
const ownKeyName = /^balsa-\d{1,9}-[0-9a-f]{8}$/;

/** Where the missing key belongs. A server reads its own key file only when it starts. */
function keyRemedy(provider: string | undefined, keyName = ''): string {
  if (provider === undefined) return 'restore its key in the encryption configuration';
  const key = `key ${JSON.stringify(keyName)}`;
  return ownKeyName.test(keyName)
    ? `bring back pki/secrets-keys.json with the ${key} (copy it from another server and restart balsad, or restore a snapshot)`
    : `restore the ${provider} ${key} in the encryption configuration`;
}

/** An object that is stored and cannot be decrypted or decoded. It exists: nobody may take it for absent. */
export class UnreadableObject {
  readonly row: ResourceDescriptor;
  readonly key: string;
  readonly revision: number;
  /** Why, and the way out. It holds nothing of the value. */
  readonly reason: string;
  /** Another encryption configuration may open it. */
  readonly isEncrypted: boolean;

  constructor(row: ResourceDescriptor, key: string, revision: number, value: Buffer) {
    this.row = row;
    this.key = key;
    this.revision = revision;
    const start = value.toString('latin1', 0, 256);
    this.isEncrypted = start.startsWith('k8s:enc:');
    const [, provider, keyName] = /^k8s:enc:(\w+):v\d+:([\x20-\x39\x3b-\x7e]+):/.exec(start) ?? [];
    this.reason = this.isEncrypted
      ? `cannot be decrypted; ${keyRemedy(provider, keyName)}, or delete the object by name`
      : 'cannot be decoded; restore a snapshot, or delete the object by name';
  }

  get namespace(): string {
    return this.key.slice(0, Math.max(this.key.indexOf('/'), 0));
  }

  get name(): string {
    return this.key.slice(this.key.indexOf('/') + 1);
  }

  get description(): string {
    return `${qualifiedResource(this.row.handle)} ${JSON.stringify(this.key)} ${this.reason}`;
  }

  error(): ApiError {
    const message = this.description;
    return apiError('InternalError', `Internal error occurred: ${message}`, {
      causes: [{ reason: unreadableCause, message }],
    });
  }

  /** Returns a stub with only the name and namespace from the key. It is used to delete the object, never to read it. */
  nameOnly(): StoredObject {
    const { row, name, namespace } = this;
    const metadata = { name, ...(namespace === '' ? {} : { namespace }) };
    return new StoredObject(row, this.key, this.revision, encodeForStore(row, { metadata }));
  }
}

/** Throws the error of what is unreadable. */
export function readable<T extends StoredObject | undefined>(found: T | UnreadableObject): T {
  if (found instanceof UnreadableObject) throw found.error();
  return found;
}

/** The first few of them in one line, for `/readyz`; undefined when there are none. */
export function describeUnreadable(objects: readonly UnreadableObject[], shown = 10): string | undefined {
  const [first, ...others] = objects;
  if (first === undefined) return undefined;
  if (others.length === 0) return first.description;
  const names = others
    .slice(0, shown - 1)
    .map(({ row, key }) => `${qualifiedResource(row.handle)} ${JSON.stringify(key)}`);
  const rest = others.length > names.length ? ' and those in the log' : '';
  return `${first.description} (${others.length} more: ${names.join(', ')}${rest})`;
}
