// Backs up and restores a volume on an agent, which gets neither the main repository's password nor the storage's credentials.

import { locationDigestOf, type Repository } from '../../../config/backup-config.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { FairMutex } from '../../../lib/mutex.ts';
import { generationOf } from '../../directories/rules/volume.ts';
import { StepFailed } from '../../operations/leader/node-jobs.ts';
import type { StepContext } from '../../operations/leader/step-context.ts';
import { isTrashId } from '../../trash/rules/trash.ts';
import { placeAfter } from '../restic/backup-order.ts';
import { type Backup, type BackupFacts, hasId, listBackups, shortId } from '../restic/backups.ts';
import { notesOn, placeInLine } from '../restic/diverged-backups.ts';
import {
  type BackupInput,
  type BackupResult,
  gatewayPath,
  type RepositoryInput,
  type RestoreInput,
} from '../restic/job-messages.ts';
import { requesterOf } from '../restic/requester.ts';
import { runRestic, staleLockMs } from '../restic/run-restic.ts';
import { backendOf, bypassesGateway, checkRcloneFor } from '../restic/storage/backends.ts';
import {
  addEntry,
  copyBackup,
  folderOf,
  type NodeKey,
  nodeKeyFor,
  storedBackupOf,
} from '../restic/volume-repositories.ts';
import { issueToken } from '../rules/gateway-token.ts';
import { lastBackupOperationOf } from '../rules/last-backup.ts';

export interface AgentBackupOptions {
  readonly repository: Repository;
  readonly readOnly: boolean;
  readonly trustAgents: boolean;
  readonly dataDir: string;
  readonly gateway: {
    readonly secret: string;
    /** The CA of the API servers. */
    readonly caCert: string;
  };
}

/** The part of a step's context that a backup needs. */
export type BackupContext = Pick<StepContext, 'volume' | 'operation' | 'signal' | 'runJob'>;

/** The variables of the backup file that tune restic, and hold no credentials. */
const tuningVariable = /^(RESTIC_(COMPRESSION|PACK_SIZE|READ_CONCURRENCY|FEATURES)|GO(GC|MAXPROCS|MEMLIMIT)|TMPDIR)$/;
const trashTokenMs = 48 * 3_600_000;
const consistencies = ['Instant', 'Hooks', 'Stopped', 'Live'];

/**
 * Backups are copied into volumes' repositories one at a time, because any user can create many claims that each name a backup.
 */
const oneCopyAtATime = new FairMutex();

/**
 * Refuses storage that the gateway cannot reach, unless `trustAgents` is set, because the agent would need the
 * storage's credentials. With write access to the storage, an attacker could swap repositories, and so trick a server
 * into encrypting a key for the attacker, or into using the attacker's key.
 */
async function checkStorage(options: AgentBackupOptions, { signal }: BackupContext): Promise<void> {
  if (bypassesGateway(options)) return;
  if (backendOf(options.repository) === undefined)
    throw new StepFailed(
      "the agent would need this storage's credentials, with which it could take over the cluster: use S3 with an access key, B2, Azure, GCS, SFTP, a REST server or a directory, or add trustAgents: true to the backup file",
    );
  await checkRcloneFor(options.repository, signal);
}

/**
 * Returns how the node's job reaches the repository: through the backup gateway, with a token. With `trustAgents`, the
 * node may get the storage's credentials instead.
 */
function inputFor(
  { gateway, trustAgents, repository: main }: AgentBackupOptions,
  { operation }: BackupContext,
  key: NodeKey,
): RepositoryInput {
  const { repository, folder, keyId } = key;
  if (bypassesGateway({ repository, trustAgents })) return { repository };
  const { id, step, target } = operation;
  const location = locationDigestOf(main);
  const expiry = isTrashId(id) && { expiresAt: Date.now() + trashTokenMs };
  const grant = { node: target.node, volume: target.volume, operation: id, step, folder, keyId, location, ...expiry };
  return {
    isBehindGateway: true,
    repository: {
      // The node fills in the port of its relay.
      location: `rest:https://node:${issueToken(gateway.secret, grant)}@127.0.0.1:0${gatewayPath}`,
      password: repository.password,
      env: Object.fromEntries(Object.entries(repository.env).filter(([name]) => tuningVariable.test(name))),
      caCert: gateway.caCert,
    },
  };
}

/**
 * Opens the volume's own repository. Returns a function that runs the backup job on the node, and then adds an entry
 * for the new backup to the main repository.
 */
export async function prepareAgentBackup(
  options: AgentBackupOptions,
  context: BackupContext,
  facts: BackupFacts,
  folder = context.operation.target.volume,
) {
  await checkStorage(options, context);
  const { repository: main, dataDir } = options;
  const { operation, signal } = context;
  const restic = { signal, dataDir, lockTimeoutMs: staleLockMs, requester: requesterOf(context) };
  const earlier = await listBackups(main, { cluster: facts.cluster }, { ...restic, takesLock: true });
  const key = await nodeKeyFor(main, folderOf(main, folder), { ...restic, creates: true });
  return async (input: Omit<BackupInput, keyof RepositoryInput>): Promise<BackupResult> => {
    const beganAt = new Date();
    const job: BackupInput = { ...input, ...inputFor(options, context, key) };
    const result = (await context.runJob(operation.target.node, 'back-up', job)) as BackupResult;
    // The node is trusted only for the facts of the backup that the leader cannot know itself.
    const saved = await listBackups(key.repository, { operation: operation.id }, restic);
    const stored = saved.find((backup) => hasId(backup, String(result.id)));
    if (stored === undefined || !/^\/[\w./-]{1,600}$/.test(stored.path))
      throw new StepFailed(`the backup that node ${operation.target.node} has reported is not in the repository`);
    const consistency = consistencies.includes(result.consistency) ? result.consistency : 'Live';
    const remembered = Array.isArray(result.remembered) ? result.remembered : undefined;
    const generation = remembered && String(generationOf(context.volume));
    const memory = { remembered: remembered ?? [], lastOperation: lastBackupOperationOf(context.volume) };
    const place = placeInLine(earlier, { ...facts, generation, operation: operation.id }, memory);
    const entry = {
      ...facts,
      ...placeAfter(earlier, facts),
      ...place.tags,
      generation,
      operation: operation.id,
      group: operation.group?.length.toString(),
      consistency,
      usedBytes: /^\d{1,18}$/.exec(stored.usedBytes ?? '')?.[0],
      storedIn: key.folder,
      storedAs: stored.id,
      storedPath: stored.path,
    };
    const notes = [...result.notes, ...notesOn(place)];
    return { ...result, notes, consistency, id: shortId({ id: await addEntry(main, entry, beganAt, restic) }) };
  };
}

/**
 * Restores a backup on an agent, and returns restic's warnings. An agent may not read the main repository, so a backup
 * that is stored there is first copied into the volume's own repository.
 */
export async function restoreOnAgent(
  options: AgentBackupOptions,
  context: StepContext,
  backup: Backup,
  usesReserve = false,
): Promise<string[]> {
  await checkStorage(options, context);
  const { repository: main, readOnly, dataDir } = options;
  const { operation, volume, signal } = context;
  const { node } = operation.target;
  const restic = { signal, dataDir, requester: requesterOf(context) };
  const restore = async (key: NodeKey, stored: Backup): Promise<string[]> => {
    const input: RestoreInput = { ...inputFor(options, context, key), backup: storedBackupOf(stored), usesReserve };
    return ((await context.runJob(node, 'restore', input)) as string[] | undefined) ?? [];
  };
  if (backup.storedIn !== undefined)
    return restore(await nodeKeyFor(main, backup.storedIn, { ...restic, creates: false }), backup);

  const cannotCopy = (cause: string): StepFailed =>
    new StepFailed(
      `the agent ${node} may read this backup only as a copy in the repository, and ${cause}. Or restore it on a server, and use balsactl volume move`,
    );
  if (readOnly) throw cannotCopy('that is read-only');
  await context.report({ waitingFor: 'the leader to copy the backup for the agent' });
  const { key, copy } = await oneCopyAtATime
    .run(volume.spec.claimRef?.namespace ?? '', async () => {
      const key = await nodeKeyFor(main, folderOf(main, operation.target.volume), { ...restic, creates: true });
      return { key, copy: await copyBackup(main, backup, key.repository, restic) };
    })
    .catch((error: unknown) => Promise.reject(signal.aborted ? error : cannotCopy(errorMessage(error))));
  const warnings = await restore(key, copy);
  // The temporary copy is forgotten but not pruned: the volume's next backup reuses its data, and the next prune frees the rest.
  await runRestic(key.repository, ['forget', copy.id], restic).catch((error: unknown) => {
    signal.throwIfAborted();
    warnings.push(`the copy ${shortId(copy)} stays in ${key.folder} of the repository: ${errorMessage(error)}`);
  });
  return warnings;
}
