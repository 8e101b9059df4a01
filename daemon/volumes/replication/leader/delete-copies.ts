// The orders that delete the copies of a released volume. Each function returns undefined if it changes nothing.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { TrashedCopy } from '../../trash/rules/trash.ts';
import { type Copy, type CopyLocation, type FormerCopy, replicationOf, withReplication } from '../rules/record.ts';

export function withAllCopiesToDelete(volume: PersistentVolume): PersistentVolume | undefined {
  const record = replicationOf(volume);
  if (record === undefined) return undefined;
  const { copies, formerCopies = [], primary } = record;
  if (copies.length === 0 && formerCopies.every(({ fate }) => fate === 'Delete')) return undefined;

  // Both copies go into the trash, so that the files still outlive a machine.
  const roleOf = ({ node, state }: Copy): TrashedCopy =>
    node === primary ? 'Primary' : state === 'Current' ? 'Standby' : 'Doubtful';
  const order = ({ id, node, path }: CopyLocation, trashAs: TrashedCopy): FormerCopy => ({
    id,
    node,
    path,
    fate: 'Delete',
    trashAs,
  });
  const ordered = [
    ...formerCopies.map((copy) => (copy.fate === 'Delete' ? copy : order(copy, copy.trashAs ?? 'Doubtful'))),
    ...copies.map((copy) => order(copy, roleOf(copy))),
  ];
  return withReplication(volume, { copies: [], primary, formerCopies: ordered });
}

/** A change of the reclaim policy saves the copies that are not deleted yet. */
export function withRemainingCopiesKept(volume: PersistentVolume): PersistentVolume | undefined {
  const record = replicationOf(volume);
  if (record?.copies.length !== 0 || !record.formerCopies?.some(({ fate }) => fate === 'Delete')) return undefined;
  const formerCopies = record.formerCopies.map((copy): FormerCopy => ({ ...copy, fate: 'Keep' }));
  return withReplication(volume, { ...record, formerCopies });
}
