// A server's calls to the trash of a node.
import { randomUUID } from 'node:crypto';
import { type Kubelets, runJob } from '../../operations/leader/node-jobs.ts';
import { type ClaimRecord, verifyClaimRecord } from '../rules/claim-record.ts';
import { isTrashId, type NodeTrash, type TrashEntry, type TrashListing, type VerifiedEntry } from '../rules/trash.ts';

/** A node could otherwise keep a server listing for ever. */
const maxPages = 100;

const isText = (value: unknown): value is string => typeof value === 'string' && value.length <= 4096;

function isWhole(entry: TrashEntry | null): entry is TrashEntry {
  if (entry === null || typeof entry !== 'object') return false;
  const { id, cause, time, volume, path, namespace, claim, size = '', storageClass = '', lastBackup = '' } = entry;
  const { accessModes = [], restore = { id: '' }, usedBytes = 0 } = entry;
  return (
    Array.isArray(accessModes) &&
    [id, time, volume, path, namespace, claim, size, storageClass, lastBackup, restore?.id, ...accessModes].every(
      isText,
    ) &&
    [usedBytes, restore.groupSize ?? 0].every((count) => Number.isSafeInteger(count) && count >= 0) &&
    isTrashId(id) &&
    ['Deleted', 'Replaced'].includes(cause) &&
    Number.isFinite(Date.parse(time))
  );
}

/** Returns the entry's record, if a server has signed it for that volume on that node. */
function recordOf(entry: TrashEntry, node: string, secret: string): ClaimRecord | undefined {
  const record = verifyClaimRecord(secret, entry.claimRecord);
  const isOwn = record?.volume === entry.volume && record.namespace === entry.namespace && record.claim === entry.claim;
  return isOwn && record.nodes.includes(node) ? record : undefined;
}

export function nodeTrash(kubelets: Kubelets, secret: () => string): NodeTrash {
  return {
    async list(node, namespace, signal) {
      const entries: VerifiedEntry[] = [];
      for (let page = 0, after = ''; page < maxPages; page++) {
        const request = { volume: '', operation: randomUUID(), job: 'list-trash', input: { namespace, after } };
        const listing = (await runJob(kubelets, node, request, { signal })) as TrashListing;
        for (const entry of listing.entries.filter(isWhole))
          if ([entry.namespace, ''].includes(namespace))
            entries.push({ ...entry, node, record: recordOf(entry, node, secret()) });
        if (!listing.hasMore) return { entries, isComplete: listing.unreadable.length === 0 };
        after = listing.entries.at(-1)?.id ?? '';
      }
      return { entries, isComplete: false };
    },
    async erase({ node, id }, signal) {
      await runJob(kubelets, node, { volume: '', operation: id, job: 'erase-trash' }, { signal });
    },
    backUp: ({ node, id }, input, signal) =>
      runJob(kubelets, node, { volume: '', operation: id, job: 'back-up-trash', input }, { signal }),
  };
}
