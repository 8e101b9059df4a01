// `balsactl snapshot restore` from the backup repository. The restored store holds the restore requests, and balsad
// restores the volumes.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import type { Repository } from '../../daemon/config/backup-config.ts';
import type { Config } from '../../daemon/config/options.ts';
import { belongsToService, startService, stopService } from '../../daemon/node/service.ts';
import type { ClusterLabel } from '../../daemon/snapshots/label.ts';
import { withClusterSnapshot } from '../../daemon/snapshots/repository-snapshots.ts';
import { refuseExistingState, restoreCluster } from '../../daemon/snapshots/restore-cluster.ts';
import { putSettings, putVolume, readSnapshotObjects } from '../../daemon/snapshots/snapshot-objects.ts';
import type { Preference } from '../../daemon/volumes/backups/restic/backup-groups.ts';
import { type Backup, readListing, shortId } from '../../daemon/volumes/backups/restic/backups.ts';
import { whyFilesAreMissing } from '../../daemon/volumes/backups/restic/missing-files.ts';
import { bytesToRestore } from '../../daemon/volumes/backups/restic/restore.ts';
import { repositoryOfBackup, storedBackupOf } from '../../daemon/volumes/backups/restic/volume-repositories.ts';
import { lastBackupOperationOf, lastBackupOperationsOf } from '../../daemon/volumes/backups/rules/last-backup.ts';
import { VolumeOperation, VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { connect } from '../client/connection.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, serialize, tell } from '../output/output.ts';
import { warn } from '../volumes/backups.ts';
import { choiceNeeded } from '../volumes/restore-advice.ts';
import { followRestores } from '../volumes/restore-node.ts';
import { ageOf, backupsFor, chooseSnapshot, doubtsAbout, formatSnapshots } from './choose-backups.ts';
import { requireFreeSpace } from './free-space.ts';
import { givenRepository, type RepositoryFlags, withRepository } from './given-repository.ts';
import { type PlanOptions, planVolumes, type VolumePlan } from './volume-plan.ts';

export interface RecoveryFlags extends OutputFlags, RepositoryFlags {
  readonly volumes?: PlanOptions['choice'];
  readonly prefer?: Preference;
  readonly replace?: boolean;
  readonly dryRun?: boolean;
  readonly trial?: boolean;
}

const actionTexts = { restore: 'restore here', keep: 'keep the files on this disk', stay: 'stays', wait: 'see below' };

const hint = (text: string): void => void process.stderr.write(`hint: ${text}\n`);

function formatPlan(snapshot: Backup, plans: readonly VolumePlan[], { nodeName }: Config): string {
  const rows = plans.map(({ namespace, claim, node, backup, action }) => [
    `${namespace}/${claim}`,
    node,
    ...(backup === undefined ? ['none', '', ''] : [shortId(backup), ageOf(backup), backup.consistency ?? '']),
    actionTexts[action],
  ]);
  const staying = new Set(plans.filter(({ action, note }) => action === 'stay' && !note).map(({ node }) => node));
  const directories = new Set(plans.flatMap(({ operation }) => (operation ? join(operation.target.path, '..') : [])));
  const notes = [
    ...plans.flatMap(({ namespace, claim, note }) => (note ? `${namespace}/${claim}: ${note}` : [])),
    ...plans.flatMap(({ namespace, claim, action, backup }) =>
      action === 'restore' && backup?.doubt ? `${namespace}/${claim}: ${backup.doubt}` : [],
    ),
    ...(plans.some(({ action, backup }) => action === 'restore' && backup?.doubt)
      ? ['To take another backup afterwards: balsactl volume restore <claim> --backup <id>']
      : []),
    ...[...staying].map(
      (node) => `If ${node} is lost too: balsactl volume restore --from-node ${node} --to ${nodeName}`,
    ),
    ...(directories.size === 0 ? [] : [`The volumes go to ${[...directories].join(', ')}`]),
  ];
  const table =
    rows.length === 0 ? '' : formatColumns(['claim', 'node', 'backup', 'age', 'consistency', 'action'], rows);
  const title = `Snapshot ${shortId(snapshot)} of the cluster, taken ${ageOf(snapshot)} ago on ${snapshot.node}\n`;
  return [title, table, notes.map((note) => `${note}\n`).join('')].filter(Boolean).join('\n');
}

function requireReadable(label: ClusterLabel | undefined, hasUnreadableVolumes: boolean, flags: RecoveryFlags): void {
  if (label === undefined)
    throw new Error("the snapshot is not Balsa's: save it with restic dump, and restore that file");
  if (hasUnreadableVolumes && flags.volumes !== 'none')
    throw new Error(
      "the snapshot's PersistentVolumes are encrypted: add --volumes none, and then use balsactl volume restore --from-node",
    );
}

/** A record that a partial copy of the repository lacks causes no warning of restic's. But the snapshot knows of it. */
function warnOfUnlisted(volumes: readonly PersistentVolume[], all: readonly Backup[]): void {
  const listed = new Set(all.map(({ volume, operation }) => `${volume} ${operation}`));
  for (const volume of volumes) {
    const last = lastBackupOperationOf(volume);
    const { namespace, name } = volume.spec.claimRef ?? {};
    if (last !== undefined && !listed.has(`${volume.metadata.name} ${last}`))
      warn(
        `the last backup of ${namespace}/${name} before this snapshot is missing from the repository, or was pruned`,
      );
  }
}

/** Returns a function that makes a plan. An agent's backup whose files are missing is reported once, and left out. */
function planWithFiles(
  repository: Repository,
  all: readonly Backup[],
  plan: (usable: Backup[]) => Promise<VolumePlan[]>,
) {
  const hasFiles = new Map<string, boolean>();
  return async (): Promise<VolumePlan[]> => {
    for (;;) {
      const plans = await plan(all.filter(({ id }) => hasFiles.get(id) !== false));
      const needed = plans.flatMap(({ action, backup }) => (action === 'restore' ? backup! : []));
      for (const backup of needed.filter(({ id }) => !hasFiles.has(id))) {
        const problem = await whyFilesAreMissing(repository, backup, {});
        hasFiles.set(backup.id, problem === undefined);
        if (problem !== undefined) warn(`${problem}, so it is skipped`);
      }
      if (needed.every(({ id }) => hasFiles.get(id))) return plans;
    }
  };
}

/** Starts the service and waits for the volumes. Returns false if no service runs this node. */
async function bringUp(config: Config, plans: readonly VolumePlan[]): Promise<boolean> {
  if (!(await belongsToService(config))) return false;
  process.stderr.write('starting balsad: journalctl -fu balsad shows what it waits for\n');
  await startService({ waits: true });
  const operations = plans.flatMap(({ namespace, claim, operation }) =>
    operation ? VolumeOperation.create({ namespace, claim, id: operation.id, step: operation.step }) : [],
  );
  using client = connect({ kubeconfig: join(config.dataDir, 'admin.kubeconfig') }, VolumesService);
  await followRestores(client, operations);
  return true;
}

/** `id` names a snapshot in the repository. Every check comes before the first change. */
export async function restoreFromRepository(config: Config, id: string | undefined, flags: RecoveryFlags) {
  const { dataDir, nodeName, nodeIp } = config;
  const { replace = false, dryRun = false, prefer, volumes: choice = 'servers' } = flags;
  const given = await givenRepository(flags, process.env);
  if (!dryRun) refuseExistingState(dataDir, replace);
  const { backups: all, warnings } = await readListing(given.repository);
  warnings.forEach(warn);
  const snapshot = chooseSnapshot(all, id);
  doubtsAbout(all, snapshot).forEach(warn);
  const { plans, restored } = await withClusterSnapshot(given.repository, snapshot, async (path, label) => {
    const objects = await readSnapshotObjects(path);
    requireReadable(label, objects.hasUnreadableVolumes, flags);
    if (flags.trial && objects.settings === undefined)
      throw new Error("--trial cannot make the repository read-only, because the snapshot's settings cannot be read");
    const lastOperations = lastBackupOperationsOf(objects.volumes);
    warnOfUnlisted(objects.volumes, all);
    const plan = planWithFiles(given.repository, all, (usable) => {
      const backups = objects.hasUnreadableVolumes ? [] : backupsFor(usable, snapshot, { lastOperations, prefer });
      return planVolumes({ config, objects, servers: label?.servers ?? [], backups, choice });
    });
    let plans = await plan();
    (flags.output ? process.stderr : process.stdout).write(formatPlan(snapshot, plans, config));
    await requireFreeSpace(plans, async (backup) =>
      bytesToRestore(await repositoryOfBackup(given.repository, backup, {}), storedBackupOf(backup), {}),
    );
    if (dryRun) return { plans };
    const undecided = plans.filter(({ action, backup }) => action === 'restore' && backup?.needsChoice);
    if (undecided.length > 0) throw choiceNeeded(undecided.map(({ namespace, claim }) => `${namespace}/${claim}`));
    if (existsSync(dataDir) && (await belongsToService(config))) {
      await stopService();
      // The service may have finished an earlier command's restores meanwhile.
      plans = await plan();
    }
    const changes = [
      ...plans.flatMap(({ changed }) => (changed ? putVolume(changed) : [])),
      ...(objects.settings
        ? [putSettings(withRepository(objects.settings, given, 'balsactl snapshot restore', flags.trial))]
        : []),
    ];
    const servers = [{ name: nodeName, address: nodeIp }];
    return { plans, restored: await restoreCluster({ snapshot: path, label, config, servers, replace, changes }) };
  });
  const volumes = plans.map(({ operation: _, changed: __, ...plan }) => plan);
  const { revision, keptIn, hints = [] } = restored ?? {};
  const text = dryRun ? 'nothing was changed' : `${dataDir} restored at revision ${revision}`;
  tell(flags, text, { dataDir, revision, keptIn, snapshot: snapshot.id, volumes });
  if (dryRun) return;
  if (keptIn !== undefined) hint(`the previous data is kept in ${keptIn}`);
  hints.forEach(hint);
  if (!flags.trial) hint('this cluster backs up into the same repository. To only try a restore, use --trial');
  if (!(await bringUp(config, plans)))
    hint('start balsad here: it restores the volumes, and then starts their pods. balsactl status shows how far it is');
}

/** `balsactl snapshot list` of a repository, which needs no cluster. */
export async function listRepository(flags: OutputFlags & RepositoryFlags): Promise<void> {
  const { repository } = await givenRepository(flags, process.env);
  const { backups: snapshots, warnings } = await readListing(repository, { kind: 'cluster' });
  warnings.forEach(warn);
  if (flags.output) process.stdout.write(serialize(flags, { snapshots }));
  else if (snapshots.length === 0) process.stderr.write('the repository holds no snapshot of a cluster\n');
  else process.stdout.write(formatSnapshots(snapshots));
}
