// Decides what a restore of the cluster does with each local-path volume.

import { tryParseQuantity, unitsOf } from '../../daemon/apimachinery/quantity.ts';
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import type { Config } from '../../daemon/config/options.ts';
import type { SnapshotObjects } from '../../daemon/snapshots/snapshot-objects.ts';
import { flagsToRestore, shortId } from '../../daemon/volumes/backups/restic/backups.ts';
import {
  acceptRequestFor,
  firstGeneration,
  generationAnnotation,
  generationOf,
  localPathOf,
  makeRequestAnnotation,
} from '../../daemon/volumes/directories/rules/volume.ts';
import {
  defaultVolumesDirectory,
  exists,
  generationOnDisk,
  imageOf,
  inspectVolume,
  rememberedBackups,
  whyMissing,
} from '../../daemon/volumes/entries/node/for-recovery.ts';
import { operationAnnotation, type VolumeOperation } from '../../daemon/volumes/operations/rules/operation.ts';
import {
  type OperationSpec,
  operationFor,
  withOperation,
} from '../../daemon/volumes/operations/rules/operation-writes.ts';
import { withDistrustedRecord } from '../../daemon/volumes/replication/rules/operations.ts';
import { type Copy, replicationOf } from '../../daemon/volumes/replication/rules/record.ts';
import { placeOn } from '../volumes/restore-node.ts';
import type { ChosenBackup } from './choose-backups.ts';

export interface PlanOptions {
  readonly config: Pick<Config, 'nodeName' | 'dataDir' | 'role'>;
  readonly objects: Pick<SnapshotObjects, 'volumes' | 'nodes' | 'classes'>;
  /** The snapshot's servers. */
  readonly servers: readonly string[];
  /** The chosen backup of each volume. */
  readonly backups: readonly ChosenBackup[];
  /** Selects the nodes whose volumes are restored to this machine. */
  readonly choice: 'servers' | 'all' | 'none';
}

export interface VolumePlan {
  readonly namespace: string;
  readonly claim: string;
  /** Where the volume was. */
  readonly node: string;
  readonly backup: ChosenBackup | undefined;
  /** `keep`: the files on this disk are used. `stay`: the volume is another node's. `wait`: the user must decide. */
  readonly action: 'restore' | 'keep' | 'stay' | 'wait';
  readonly note?: string | undefined;
  readonly operation?: VolumeOperation;
  /** The PersistentVolume with that operation. */
  readonly changed?: PersistentVolume;
}

type Decision = Pick<VolumePlan, 'action' | 'note' | 'operation' | 'changed'>;

/** The volume gets a generation and loses any request for a new directory, so that no node mistakes an empty directory for it. */
function ordered(volume: PersistentVolume, order: Omit<OperationSpec, 'orderedBy'>, size?: string) {
  const { [operationAnnotation]: _, [makeRequestAnnotation]: __, ...others } = volume.metadata.annotations ?? {};
  const annotations = { ...others, [generationAnnotation]: String(Math.max(generationOf(volume), firstGeneration)) };
  const hasGrown = size && tryParseQuantity(size) && unitsOf(size) > unitsOf(volume.spec.capacity?.['storage']);
  const spec = hasGrown ? { ...volume.spec, capacity: { storage: size } } : volume.spec;
  const idle = { ...volume, metadata: { ...volume.metadata, annotations }, spec };
  const operation = operationFor(idle, { ...order, isRecovery: true, orderedBy: 'balsactl snapshot restore' });
  return { operation, changed: withDistrustedRecord(withOperation(idle, operation)) };
}

function comesHere({ choice, config, servers, objects }: PlanOptions, node: string): boolean {
  const isAgent = !servers.includes(node) && objects.nodes.some(({ metadata }) => metadata.name === node);
  return choice === 'all' || (choice === 'servers' && (node === config.nodeName || !isAgent));
}

/** The files on this disk are kept, but the disk may be an old image. */
async function staleFilesNote(
  path: string,
  generation: number,
  backup: ChosenBackup | undefined,
): Promise<string | undefined> {
  if (!backup?.isLatest || backup.generation === undefined || Number(backup.generation) < generation) return undefined;
  if ((await rememberedBackups(path, backup.generation)).includes(backup.operation ?? '')) return undefined;
  return `the files on this disk may be older than backup ${shortId(backup)}, as after a disk image was put back. To take it, restore the claim afterwards with ${flagsToRestore(backup)}`;
}

/** A copy of a replicated volume that may have survived is preferred to a backup. Undefined if there is none. */
async function decideOnCopies(
  options: PlanOptions,
  volume: PersistentVolume,
  copies: readonly Copy[],
): Promise<Decision | undefined> {
  const { namespace, name } = volume.spec.claimRef ?? {};
  const noteFor = ({ node }: Copy): string =>
    `it is replicated, and its pods wait until both copies have met. If only one is left: balsactl volume use-copy ${name} -n ${namespace} --node ${node}`;

  const own = copies.find(({ node }) => node === options.config.nodeName);
  if (own !== undefined && (await imageOf(own.path)) !== undefined) return { action: 'keep', note: noteFor(own) };

  const survivors = copies.filter((copy) => copy !== own && !comesHere(options, copy.node));
  const [survivor] = survivors;
  return survivor && { action: survivors.length === 2 ? 'stay' : 'wait', note: noteFor(survivor) };
}

async function decide(
  options: PlanOptions,
  volume: PersistentVolume,
  backup: ChosenBackup | undefined,
): Promise<Decision> {
  const copies = replicationOf(volume)?.copies ?? [];
  const onCopies = await decideOnCopies(
    options,
    volume,
    copies.filter(({ state }) => state !== 'New'),
  );
  if (onCopies !== undefined) return onCopies;

  const { config } = options;
  const local = localPathOf(volume)!;
  const { namespace, name } = volume.spec.claimRef ?? {};
  const movedTo = backup?.isAfterSnapshot && backup.node !== local.node ? backup.node : undefined;
  const moved = movedTo && `it went to node ${movedTo} after the snapshot`;
  const accept = `balsactl volume accept ${local.volume}`;
  const isOwn = local.node === config.nodeName;
  const target =
    isOwn && (await exists(local.path))
      ? local
      : placeOn(config.nodeName, defaultVolumesDirectory(config.dataDir), volume, options.objects.classes);
  const isWanted = comesHere(options, movedTo ?? local.node);
  const isThere = await exists(target.path);
  const onDisk = await generationOnDisk(target.path);
  const generation = Math.max(acceptRequestFor(volume), onDisk + 1);
  // An inspection would mount the image.
  const found = (await imageOf(target.path)) ? { generation: onDisk, isCurrent: true } : await inspectVolume(target);
  const isCurrent = whyMissing(found, generationOf(volume)) === undefined;
  const stale = isCurrent ? await staleFilesNote(target.path, onDisk, backup) : undefined;
  if (isCurrent && isOwn && target.path === local.path) {
    const note = moved && `${moved}, so newer files are there (${accept} --node ${movedTo}) and in its backup`;
    return { action: 'keep', note: note ?? stale };
  }
  if (!isWanted && moved)
    return { action: 'wait', note: `${moved}. When that node is Ready: ${accept} --node ${movedTo}` };
  if (!isWanted) return { action: 'stay' };
  if (!config.role.includes('agent'))
    return {
      action: 'wait',
      note: `this server runs no pods: balsactl volume restore --from-node ${local.node} --to <node>`,
    };
  if (isThere && copies.length > 0) {
    const useCopy = `balsactl volume use-copy ${name} -n ${namespace} --node ${config.nodeName} --unlisted`;
    return {
      action: 'wait',
      note: `it is replicated, and this disk has a copy under another node's name. To go on with it: ${useCopy}`,
    };
  }
  if (isCurrent) return { action: 'keep', note: stale, ...ordered(volume, { type: 'Adopt', target, generation }) };
  if (isThere) {
    const restore = `balsactl volume restore --from-node ${local.node} --to ${config.nodeName}`;
    return { action: 'wait', note: `${target.path} is older, or another directory. Move it away, then: ${restore}` };
  }
  if (backup === undefined) {
    const giveUp = isOwn && copies.length === 0 ? accept : `delete the claim ${namespace}/${name}, and create it again`;
    return { action: 'wait', note: `it has no backup, so its pods wait. To go on without its data: ${giveUp}` };
  }
  // The operation takes the backup's ID, so a repeated command reuses the disk space of the last attempt.
  const order = { type: 'Restore', id: backup.id.slice(0, 12), backup: backup.id, target, generation } as const;
  const needsDrbd = copies.length > 0 ? 'it is replicated, so this machine needs the kernel module drbd' : undefined;
  return { action: 'restore', note: moved ?? needsDrbd, ...ordered(volume, order, backup.size) };
}

/** Reads this machine's disk, and changes nothing. */
export async function planVolumes(options: PlanOptions): Promise<VolumePlan[]> {
  const { objects, backups } = options;
  const plans: VolumePlan[] = [];
  for (const volume of objects.volumes) {
    const local = localPathOf(volume);
    if (local === undefined) continue;
    const { namespace = '', name: claim = '' } = volume.spec.claimRef ?? {};
    const backup = backups.find((one) => one.volume === local.volume);
    const unbound = { action: 'stay', note: `its volume ${local.volume} is not bound, and is not restored` } as const;
    const decision = volume.status?.phase === 'Bound' ? await decide(options, volume, backup) : unbound;
    plans.push({ namespace, claim, node: local.node, backup, ...decision });
  }
  const known = new Set(objects.volumes.map(({ metadata }) => metadata.name));
  for (const backup of backups.filter(({ volume, isAfterSnapshot }) => !known.has(volume) && isAfterSnapshot)) {
    const { namespace = '', claim = '', node = '' } = backup;
    const note = `its volume is newer than the snapshot. If node ${node} still has its files, balsactl volume list shows them. Else, before you apply its workload: balsactl volume restore ${claim} -n ${namespace} --into ${claim} --backup ${shortId(backup)}`;
    plans.push({ namespace, claim, node, backup, action: 'wait', note });
  }
  return plans.sort((a, b) => `${a.namespace}/${a.claim}`.localeCompare(`${b.namespace}/${b.claim}`));
}
