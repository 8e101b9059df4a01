// Backs up the files of deleted claims from the trash, so that their last writes outlive the trash and its disk. The
// repository itself says which entries have a backup: it has the entry's ID as its operation.
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { isNodeReady } from '../../../apimachinery/conditions.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node } from '../../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { SharedInformers } from '../../../client/informer.ts';
import { createWorkQueue } from '../../../client/work-queue.ts';
import type { Clock } from '../../../lib/clock.ts';
import { failureOf } from '../../../lib/components/component.ts';
import { LastingFailure } from '../../../lib/components/health-checks.ts';
import type { Logger } from '../../../lib/logger.ts';
import { isToBeDeleted } from '../../directories/rules/volume.ts';
import type { ClaimRecord } from '../../trash/rules/claim-record.ts';
import { type NodeTrash, trashAnnotation, type VerifiedEntry } from '../../trash/rules/trash.ts';
import { type Backup, type BackupFacts, listBackups, scheduleUser } from '../restic/backups.ts';
import { placeInLine } from '../restic/diverged-backups.ts';
import { backupOriginOf } from '../rules/backup-ownership.ts';
import { backupRecordAnnotation } from '../rules/last-backup.ts';
import { type BackupContext, prepareAgentBackup } from './agent-backups.ts';
import type { BackupStepOptions } from './backup-steps.ts';

export interface TrashBackupOptions extends BackupStepOptions {
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly trash: NodeTrash;
  readonly clock: Clock;
  readonly logger: Logger;
}

type DueEntry = VerifiedEntry & { readonly record: ClaimRecord };

const retryLimits = { baseDelayMs: 15_000, maxDelayMs: 3_600_000 };
/** A failure is a problem of the cluster once it has lasted for this long. */
const failureMs = 600_000;

const isDue = (entry: VerifiedEntry): entry is DueEntry =>
  entry.cause === 'Deleted' &&
  (entry.copy ?? 'Primary') === 'Primary' &&
  entry.record?.optsOutOfBackups === undefined &&
  entry.record !== undefined;

function factsOf({ volume, node, size, storageClass, accessModes, record }: DueEntry): BackupFacts {
  const { namespace, namespaceUid, claim, claimUid, claimMetadata } = record;
  const ofClaim = { namespace, namespaceUid, claim, claimUid, claimMetadata, accessModes: accessModes?.join('+') };
  return { kind: 'volume', ...ofClaim, volume, node, size, storageClass, orderedBy: 'schedule' };
}

/** Describes the entry as the volume and operation that the backup of an agent's volume expects. */
function contextFor(trash: NodeTrash, entry: DueEntry, signal: AbortSignal): BackupContext {
  const { id, volume: name, node, path, namespace, lastBackup } = entry;
  const annotations = { [backupRecordAnnotation]: JSON.stringify({ success: { id: lastBackup } }) };
  const [source, target] = [
    { volume: name, node, path },
    { volume: name, node, path },
  ];
  return {
    volume: { metadata: { name, annotations }, spec: { claimRef: { namespace } } },
    operation: { id, type: 'Backup', step: 'BackUp', source, target, generation: 0, orderedBy: scheduleUser },
    signal,
    runJob: (_node, _job, input) => trash.backUp(entry, input, signal),
  };
}

async function backUp(options: TrashBackupOptions, entry: DueEntry, earlier: readonly Backup[], signal: AbortSignal) {
  const { client, store, trash, repository, isServer, logger } = options;
  // A node keeps the record of a volume that has moved away. It must not get the key of that volume's later backups.
  const volume = await unlessNotFound(client.get(persistentvolumes, { name: entry.volume }));
  const last = earlier.find((backup) => backup.volume === entry.volume);
  if (volume !== undefined && !isToBeDeleted(volume)) return;
  const isAgent = !(await isServer(entry.node));
  const folder = isAgent && last !== undefined && last.node !== entry.node ? `${entry.volume}-${entry.id}` : undefined;

  const facts = { ...factsOf(entry), ...(await backupOriginOf(client, store)) };
  if (isAgent) {
    const run = await prepareAgentBackup(options, contextFor(trash, entry, signal), facts, folder);
    await run({ facts, now: Date.now() });
  } else {
    const { tags } = placeInLine(earlier, facts, { remembered: [], lastOperation: entry.lastBackup });
    await trash.backUp(entry, { facts: { ...facts, ...tags }, now: Date.now(), repository, isForServer: true }, signal);
  }
  logger.info({ namespace: entry.namespace, claim: entry.claim }, "backed up a deleted claim's files from the trash");
}

export function backUpTrash(options: TrashBackupOptions): { stop(): Promise<void> } {
  const { client, informers, store, trash, repository, dataDir, clock, logger } = options;
  const allNodes = informers.informer(nodes);
  const stopping = new AbortController();
  const { signal } = stopping;
  const failures = new Map<string, LastingFailure>();

  async function backUpNode(name: string): Promise<void> {
    const node = allNodes.lister.get(name);
    if (node?.metadata.annotations?.[trashAnnotation] === undefined || !isNodeReady(node)) return;
    const due = (await trash.list(name, '', signal)).entries.filter(isDue);
    if (due.length === 0) return;

    const { cluster } = await backupOriginOf(client, store);
    const earlier = await listBackups(repository, { cluster }, { signal, dataDir });
    const errors: unknown[] = [];
    // The oldest entry is the first to give way.
    for (const entry of due.sort((a, b) => a.time.localeCompare(b.time)))
      if (!earlier.some(({ operation, volume }) => operation === entry.id && volume === entry.volume))
        await backUp(options, entry, earlier, signal).catch((error: unknown) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  const queue = createWorkQueue('trash_backups', { logger, clock, ...retryLimits });
  queue.run(async (name) => {
    try {
      await backUpNode(name);
      failures.get(name)?.clear();
      failures.delete(name);
    } catch (error) {
      if (signal.aborted) return;
      const failure = failures.getOrInsertComputed(name, () => new LastingFailure(logger, failureMs));
      failure.failed(failureOf(`the files of a deleted claim in the trash of node ${name} cannot be backed up`, error));
      throw error;
    }
  }, Number.POSITIVE_INFINITY);

  const stateOf = (node: Node): string => `${node.metadata.annotations?.[trashAnnotation]} ${isNodeReady(node)}`;
  const onNode = (node: Node): void => queue.add(keyOf(node));
  const unsubscribe = allNodes.addHandler({
    onAdd: onNode,
    onUpdate: (node, old) => void (stateOf(node) !== stateOf(old) && onNode(node)),
    onDelete: onNode,
  });
  return {
    async stop() {
      unsubscribe();
      stopping.abort();
      await queue.shutDown();
    },
  };
}
