// `balsactl volume restore --from-node`: gives a node up, and restores its volumes' backups on another.

import { basename, dirname, join } from 'node:path';
import { adviceWithPeers } from '../../daemon/apimachinery/balsa/operators.ts';
import { isNodeReady } from '../../daemon/apimachinery/conditions.ts';
import type { Node, PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { StorageClass } from '../../daemon/apimachinery/types/storage-v1.ts';
import { classOf } from '../../daemon/apimachinery/volume-match.ts';
import { confirm } from '../../daemon/lib/confirm.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import {
  consistentAlternativeTo,
  lastOfCompleteGroup,
  type Preference,
} from '../../daemon/volumes/backups/restic/backup-groups.ts';
import { diskOf } from '../../daemon/volumes/directories/rules/free-space.ts';
import {
  classDirectoryOf,
  isMissing,
  type LocalPath,
  localPathOf,
  localPathRootOf,
  volumesDirectoryIn,
} from '../../daemon/volumes/directories/rules/volume.ts';
import { whyNodeTakesNoVolume } from '../../daemon/volumes/operations/rules/move-target.ts';
import { describeOperation, operationOf, withoutOperation } from '../../daemon/volumes/operations/rules/operation.ts';
import { operationFor } from '../../daemon/volumes/operations/rules/operation-writes.ts';
import type { VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { VolumeOperation } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient, VolumesClient } from '../client/services.ts';
import { formatBytes, formatColumns } from '../output/columns.ts';
import { type OutputFlags, serialize } from '../output/output.ts';
import type { BackupClients } from './backup.ts';
import { ageOf, backupsOf, newestOwn, printDoubt, shortIdOf } from './backups.ts';
import { follow } from './follow.ts';
import { readPeers } from './peers.ts';
import { choiceNeeded, describe, groupWarningFor, say, whyGroupIsSplit } from './restore-advice.ts';
import { writeOperation } from './second-copies.ts';
import { otherCopyWarning, whyBackupIsNotUsed } from './surviving-copies.ts';
import { listVolumes } from './volume-rows.ts';

export interface RestoreNodeFlags extends OutputFlags {
  readonly fromNode: string;
  readonly to: string;
  readonly prefer?: Preference;
  readonly yes?: boolean;
}

interface LostVolume {
  readonly volume: PersistentVolume;
  readonly namespace: string;
  readonly claim: string;
  readonly target: LocalPath;
  readonly backup: VolumeBackup | undefined;
  /** The last consistent backup, if the user has yet to choose between that and `backup`. */
  readonly alternative?: VolumeBackup | undefined;
  /** Says that the backup is not the latest, or does not match the other claims of its pods. */
  readonly warning: string | undefined;
  /** Why the volume is left as it is. */
  readonly obstacle: string | undefined;
}

/** Where a volume goes on a node whose default directory of volumes is `root`. */
export function placeOn(node: string, root: string, volume: PersistentVolume, classes: readonly StorageClass[]) {
  const local = localPathOf(volume)!;
  const storageClass = classes.find(({ metadata }) => metadata.name === classOf(volume));
  const parent = volumesDirectoryIn(classDirectoryOf(storageClass), local.path) ?? root;
  return { ...local, node, path: join(parent, basename(local.path)) };
}

/** Waits for each restore, and sets the exit code if one fails. Returns the error of each, or an empty text. */
export async function followRestores(client: VolumesClient, ordered: readonly VolumeOperation[]): Promise<string[]> {
  const errors: string[] = [];
  for (const operation of ordered) {
    const { namespace, claim, error } = await follow(client, operation);
    process.stderr.write(`${namespace}/${claim} ${error === '' ? 'is restored' : `is not restored: ${error}`}\n`);
    if (error !== '') process.exitCode = 1;
    errors.push(error);
  }
  return errors;
}

/** Returns the target. Throws unless the order is possible now. */
async function checkNodes(client: ControlClient, { fromNode, to }: RestoreNodeFlags): Promise<Node> {
  const nodes = await apiOf(client).items(resources.nodes);
  const [source, target] = [fromNode, to].map((name) => nodes.find(({ metadata }) => metadata.name === name));
  if (fromNode !== to && isNodeReady(source))
    throw new Error(
      `node ${fromNode} is Ready, so its volumes are newer than their backups. Move them: balsactl node drain ${fromNode} --move-volumes. A node that has just died is NotReady within a minute`,
    );
  const problem = target === undefined ? `there is no node ${to}` : whyNodeTakesNoVolume(target);
  if (problem !== undefined) throw new Error(problem);
  return target!;
}

/** A backup or a failed operation would wait for the lost node, so the order replaces it. */
function isIdle(volume: PersistentVolume): boolean {
  const operation = operationOf(volume);
  return operation === undefined || operation.type === 'Backup' || operation.step === 'Undo';
}

async function lostVolumes(control: ControlClient, { backups }: BackupClients, flags: RestoreNodeFlags, node: Node) {
  const { fromNode: from, prefer } = flags;
  const { name: to = '' } = node.metadata;
  const onNode = (await listVolumes(control)).filter(
    (volume) => localPathOf(volume)?.node === from && volume.status?.phase === 'Bound',
  );
  const volumes = onNode.filter((volume) => from !== to || isMissing(volume) || operationOf(volume)?.isRecovery);
  if (volumes.length === 0)
    throw new Error(`node ${from} has no ${from === to ? 'Missing' : 'bound'} volume: see balsactl volume list`);
  const classes = await apiOf(control).items(resources.storageclasses);
  const nodes = await apiOf(control).items(resources.nodes);
  const all = await backupsOf(backups, '', '');
  // If only some volumes of a node are missing, its other volumes keep their present files.
  const kept = onNode.filter((volume) => !volumes.includes(volume)).map(({ metadata }) => metadata.name ?? '');
  return volumes.map((volume): LostVolume => {
    const { namespace = '', name: claim = '' } = volume.spec.claimRef ?? {};
    const own = all.filter((backup) => backup.volume === volume.metadata.name && backup.origin === '');
    const newest = newestOwn(own, from);
    printDoubt(newest);
    const latest = newest && lastOfCompleteGroup(all, newest);
    const consistent = latest && consistentAlternativeTo(all, latest);
    const backup = prefer === 'consistent' ? (consistent ?? latest) : latest;
    const warning = newest && backup === latest ? groupWarningFor(all, newest) : undefined;
    return {
      volume,
      namespace,
      claim,
      backup,
      alternative: prefer === undefined ? consistent : undefined,
      warning,
      obstacle: whyBackupIsNotUsed(volume, from, node, nodes) ?? (backup && whyGroupIsSplit(all, backup, kept)),
      target: placeOn(to, localPathRootOf(node) ?? '', volume, classes),
    };
  });
}

function requireNoChoice(lost: readonly LostVolume[]): void {
  const undecided = lost.filter(({ alternative }) => alternative !== undefined);
  for (const { namespace, claim, alternative } of undecided)
    say(`${namespace}/${claim}: the last consistent backup is ${describe(alternative!)}`);
  if (undecided.length > 0) throw choiceNeeded(undecided.map(({ namespace, claim }) => `${namespace}/${claim}`));
}

function requireFreeSpace(node: Node, lost: readonly LostVolume[]): void {
  const needs = new Map<string | undefined, number>();
  for (const { volume, target, backup } of lost) {
    const disk = diskOf(node, dirname(target.path));
    if (disk === undefined || !isIdle(volume)) continue;
    const bytes = (needs.get(disk.directories[0]) ?? 0) + Number(backup?.usedBytes ?? 0);
    needs.set(disk.directories[0], bytes);
    if (bytes > disk.freeBytes)
      throw new Error(
        `node ${target.node} has ${formatBytes(disk.freeBytes)} free in ${dirname(target.path)}, and the backups need at least ${formatBytes(bytes)}: nothing was changed`,
      );
  }
}

/** An identical restore in flight is followed, so an interrupted command can be repeated. */
async function order(client: ControlClient, { volume: shown, namespace, claim, target, backup }: LostVolume) {
  const fieldSelector = `metadata.name=${shown.metadata.name}`;
  const [volume] = await apiOf(client).items(resources.persistentvolumes, { fieldSelector });
  if (volume?.metadata.uid !== shown.metadata.uid || localPathOf(volume!)?.node !== localPathOf(shown)?.node)
    throw new Error('it has changed meanwhile');
  let operation = operationOf(volume!);
  if (isIdle(volume!)) {
    const wanted = { type: 'Restore', backup: backup!.id, target, isRecovery: true, orderedBy: 'balsactl' } as const;
    operation = operationFor(withoutOperation(volume!), wanted);
    await writeOperation(client, volume!, operation);
  } else if (!operation!.isRecovery || operation!.target.node !== target.node)
    throw new Error(`it ${describeOperation(operation!)}: balsactl volume cancel ${claim} -n ${namespace}`);
  return VolumeOperation.create({ namespace, claim, id: operation!.id, step: operation!.step });
}

const formatLost = (lost: readonly LostVolume[]): string =>
  formatColumns(
    ['claim', 'backup', 'age', 'consistency'],
    lost.map(({ namespace, claim, backup }) => [
      `${namespace}/${claim}`,
      ...(backup === undefined ? ['none', '', ''] : [shortIdOf(backup), ageOf(backup), backup.consistency]),
    ]),
  );

export async function restoreNode(control: ControlClient, clients: BackupClients, flags: RestoreNodeFlags) {
  const { fromNode, to } = flags;
  const node = await checkNodes(control, flags);
  const lost = await lostVolumes(control, clients, flags, node);
  (flags.output ? process.stderr : process.stdout).write(formatLost(lost));
  for (const { namespace, claim, warning } of lost) if (warning) say(`warning: ${namespace}/${claim}: ${warning}`);
  for (const { namespace, claim, volume, obstacle } of lost) {
    const warning = obstacle === undefined ? otherCopyWarning(volume, fromNode) : `it is left out: ${obstacle}`;
    if (warning) say(`warning: ${namespace}/${claim}: ${warning}`);
  }
  const restorable = lost.filter(({ backup, obstacle }) => backup !== undefined && obstacle === undefined);
  if (restorable.length === 0 && lost.some(({ obstacle }) => obstacle !== undefined))
    throw new Error(`no volume of node ${fromNode} is left to restore: nothing was changed`);
  if (restorable.length === 0) throw new Error(`no volume of node ${fromNode} has a backup: nothing was changed`);
  requireNoChoice(restorable);
  requireFreeSpace(node, restorable);
  const peersOf = await readPeers(control);
  for (const { namespace, claim } of restorable) {
    const application = peersOf({ namespace, claim, node: fromNode });
    if (application) say(`warning: ${namespace}/${claim}: ${adviceWithPeers(application)}`);
  }
  if (!flags.yes) {
    const giveUp = fromNode === to ? 'Restore' : `Give up ${fromNode}, with what was written there since, and restore`;
    await confirm(`${giveUp} ${restorable.length} of ${lost.length} volumes on ${to}?`);
    await checkNodes(control, flags);
  }
  const errors = new Map<LostVolume, string>();
  const ordered = new Map<LostVolume, VolumeOperation>();
  for (const one of lost)
    try {
      if (one.obstacle !== undefined) throw new Error(one.obstacle);
      if (one.backup === undefined) errors.set(one, `it has no backup, and stays on ${fromNode}`);
      else ordered.set(one, await order(control, one));
    } catch (error) {
      errors.set(one, errorMessage(error));
      process.exitCode = 1;
    }
  for (const [{ namespace, claim }, error] of errors)
    process.stderr.write(`${namespace}/${claim} is not restored: ${error}\n`);
  const results = await followRestores(clients.volumes, [...ordered.values()]);
  for (const [index, one] of [...ordered.keys()].entries()) errors.set(one, results[index] ?? '');
  const rows = lost.map((one) => ({
    namespace: one.namespace,
    claim: one.claim,
    backup: one.backup,
    error: errors.get(one),
  }));
  if (flags.output) process.stdout.write(serialize(flags, rows));
}
