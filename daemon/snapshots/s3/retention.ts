import { hasSnapshotSize } from '../../store/snapshot/snapshot-file.ts';
import { byAge } from '../snapshot-directory.ts';
import type { BucketObject } from './bucket.ts';
import { isOwnedBy, type Owner, takenAtOf } from './object-names.ts';

export interface Retention {
  readonly owner: Owner;
  /** 0: all. */
  readonly keep: number;
  /** The object that has just been verified. It always stays, and nothing goes unless the listing has it. */
  readonly verified: string;
  readonly now: Date;
}

/** The names of the owner's scheduled snapshots beyond `keep`, and of its incomplete ones, which do not count. */
export function surplusObjects(listing: readonly BucketObject[], { owner, keep, verified, now }: Retention): string[] {
  if (keep < 1 || !listing.some(({ name }) => name === verified)) return [];
  const own = listing
    .filter(({ name }) => name !== verified && isOwnedBy(owner, name))
    .map((object) => ({ path: object.name, size: object.size, takenAt: takenAtOf(object) }))
    .sort((a, b) => a.takenAt.getTime() - b.takenAt.getTime());
  const whole = byAge(own, now).filter(({ size }) => hasSnapshotSize(size));
  const kept = new Set(whole.toReversed().slice(0, keep - 1));
  return own.filter((object) => !kept.has(object)).map(({ path }) => path);
}
