// What a server can ask of this node's trash. `id` is the request's field `operation`.
import { join } from 'node:path';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { withGatewayRelay } from '../../backups/node/gateway-relay.ts';
import { openRepository } from '../../backups/node/open-repository.ts';
import { mountsDirectory, wrapperFor } from '../../backups/node/reading/private-mount.ts';
import { backUpDirectory } from '../../backups/restic/back-up.ts';
import { placeAfter } from '../../backups/restic/backup-order.ts';
import { keepCacheAbove } from '../../backups/restic/cache.ts';
import type { BackupInput, BackupResult } from '../../backups/restic/job-messages.ts';
import { staleLockMs } from '../../backups/restic/run-restic.ts';
import { countLocalPath } from '../../directories/node/measure.ts';
import type { JobHost } from '../../operations/node/job.ts';
import type { TrashEntry, TrashJobName, TrashListing } from '../rules/trash.ts';
import { allEntries, eraseEntry, findEntry, readFiles } from './entries.ts';

export interface TrashJobContext extends JobHost {
  readonly id: string;
  readonly input: unknown;
  readonly signal: AbortSignal;
}

/** An entry can take 4 KiB, and a reply has at most 1 MiB. */
const entriesPerPage = 200;

async function list({ dataDir, input, signal }: TrashJobContext): Promise<TrashListing> {
  const { namespace, after = '' } = input as { namespace: string; after?: string };
  const { found, unreadable } = await allEntries(dataDir, signal);
  const wanted = found
    .filter((entry) => entry.id > after && [entry.namespace, ''].includes(namespace))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const entries = wanted.slice(0, entriesPerPage).map(({ directory: _, hour: __, ...entry }): TrashEntry => entry);
  return { entries, hasMore: wanted.length > entries.length, unreadable };
}

async function erase({ kubelet, dataDir, id, signal }: TrashJobContext): Promise<void> {
  const entry = await findEntry(dataDir, id, signal);
  if (entry === undefined || !(await eraseEntry(entry.directory, signal)))
    throw new Error(`its trash has no entry ${id}`);
  kubelet.logger.info({ directory: entry.directory, reason: 'a user has asked' }, 'erased an entry of the trash');
}

/** No pod can write to an entry, so it needs no hook, freeze or snapshot. */
async function backUpFiles(context: TrashJobContext, files: string): Promise<BackupResult> {
  const { dataDir, nodeName, id: operation, signal } = context;
  const { repository, facts: given } = context.input as BackupInput;
  const { namespace = '', claim = '' } = given;
  const requester = { namespace, isScheduled: true, onQueued() {} };
  const options = { signal, dataDir, requester, lockTimeoutMs: staleLockMs, keepsLocks: true };
  const earlier = await openRepository(context, options);
  const usedBytes = await countLocalPath(files, 'bytes', { signal, isLowPriority: true });

  const consistency = 'Stopped';
  const facts = { ...given, ...placeAfter(earlier, given), operation, consistency, usedBytes: String(usedBytes) };
  const path = join(mountsDirectory, namespace, claim);
  const wrap = wrapperFor({ directory: await isolatedFiles(files, { signal }).realpath(files) }, path);
  const notes: string[] = [];
  const reading = { ...options, wrap, isLowPriority: true, onWarning: (text: string) => void notes.push(text) };
  const id = await backUpDirectory(
    repository,
    { path, flags: ['--host', nodeName, '--force'], facts, onProgress() {} },
    reading,
  );
  return { id, consistency, notes };
}

async function backUp(context: TrashJobContext): Promise<BackupResult> {
  keepCacheAbove(context.kubelet.settings.eviction.thresholds);
  const entry = await findEntry(context.dataDir, context.id, context.signal);
  if (entry === undefined) throw new Error(`its trash has no entry ${context.id}`);

  return readFiles(entry, context.signal, (files, signal) => backUpFiles({ ...context, signal }, files));
}

export const trashJobs: Readonly<Record<TrashJobName, (context: TrashJobContext) => Promise<unknown>>> = {
  'list-trash': list,
  'erase-trash': erase,
  'back-up-trash': withGatewayRelay(backUp),
};
