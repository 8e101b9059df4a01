import { randomBytes } from 'node:crypto';

export interface SecretsKey {
  /** `balsa-<generation>-<random>`; stored with every value that the key encrypts. */
  readonly name: string;
  /** 32 bytes in base64. */
  readonly secret: string;
}

/** The keys of a cluster's Secrets. None is ever dropped: the store's history and older snapshots need them. */
export interface KeySet {
  readonly format: 1;
  /** The key that encrypts; empty: none yet. */
  readonly active: string;
  /** Oldest first. */
  readonly keys: readonly SecretsKey[];
}

export const noKeys: KeySet = { format: 1, active: '', keys: [] };

const keyBytes = 32;
const namePattern = /^balsa-(\d{1,9})-[0-9a-f]{8}$/;

export const isKeyName = (name: string): boolean => namePattern.test(name);
const generationOf = (name: string): number => Number(namePattern.exec(name)?.[1] ?? 0);
const byAge = (a: string, b: string): number => generationOf(a) - generationOf(b) || Number(a > b) - Number(a < b);

/** A key that is newer than all of the set. */
export function nextKey({ keys }: KeySet): SecretsKey {
  const generation = Math.max(0, ...keys.map(({ name }) => generationOf(name))) + 1;
  const name = `balsa-${generation}-${randomBytes(4).toString('hex')}`;
  return { name, secret: randomBytes(keyBytes).toString('base64') };
}

/** The keys of both, and the newer of their active ones. Order and repetition do not matter, so servers converge. */
export function mergeKeys(a: KeySet, b: KeySet): KeySet {
  const keys = new Map(a.keys.map((key) => [key.name, key]));
  for (const key of b.keys) {
    if ((keys.get(key.name) ?? key).secret !== key.secret) throw new Error(`two different keys are named ${key.name}`);
    keys.set(key.name, key);
  }
  const active = byAge(a.active, b.active) < 0 ? b.active : a.active;
  return { format: 1, active, keys: [...keys.values()].sort((x, y) => byAge(x.name, y.name)) };
}

/** Throws an Error that names `source` and never quotes the text. */
export function parseKeySet(text: string, source: string): KeySet {
  const invalid = (why: string): Error => new Error(`${source}: ${why}`);
  let set: KeySet;
  try {
    set = { ...JSON.parse(text) } as KeySet;
  } catch {
    throw invalid('not JSON');
  }
  if (set.format !== 1) throw invalid(`format ${set.format} is not known to this version`);
  const isKey = (key: SecretsKey | null): boolean =>
    typeof key?.secret === 'string' && isKeyName(key.name) && Buffer.from(key.secret, 'base64').length === keyBytes;
  if (!Array.isArray(set.keys) || !set.keys.every(isKey)) throw invalid('a key is damaged');
  if (set.active !== '' && !set.keys.some(({ name }) => name === set.active))
    throw invalid('the active key is missing');
  return set;
}
