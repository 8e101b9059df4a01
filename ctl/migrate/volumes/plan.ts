// The checks of an import's volumes before anything is written, and the objects that are stored for them.

import { dirname, isAbsolute, join, resolve } from 'node:path';
import type { Node, PersistentVolume, PersistentVolumeClaim } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  storageclasses,
} from '../../../daemon/apimachinery/types/resources.ts';
import type { StorageClass } from '../../../daemon/apimachinery/types/storage-v1.ts';
import { classOf, selectedNode } from '../../../daemon/apimachinery/volume-match.ts';
import { isBelow } from '../../../daemon/host/mount-table.ts';
import {
  directoryOf,
  localPathProvisioner,
  localPathRootOf,
  volumesDirectoryIn,
} from '../../../daemon/volumes/directories/rules/volume.ts';
import { replicatesVolumes } from '../../../daemon/volumes/replication/rules/placement.ts';
import { apiOf } from '../../client/api-client.ts';
import type { ControlClient } from '../../client/services.ts';
import { UsageError } from '../../command-line/usage-error.ts';
import { listVolumes } from '../../volumes/volume-rows.ts';
import { objectsOf } from '../export-file.ts';
import { type CopyFlags, whyNoCopyCanStart } from './copy.ts';
import { directoryNameOf, importedVolume } from './imported-volume.ts';
import { mapNodes, withNewNodes } from './node-names.ts';
import { volumeDirectoriesIn } from './old-directory.ts';
import { type CopiedVolume, doomedDirectories, type Exported, isProvisioned, oldVolumesOf } from './old-volumes.ts';
import { realPathOn } from './this-machine.ts';

export interface VolumeFlags extends CopyFlags {
  /** Pairs of `<old>=<new>`, separated by commas. */
  readonly node?: string;
  readonly volumeDir?: string;
}

export interface VolumePlan {
  /** Sentences, each with the way out. With any, the import must write nothing. */
  readonly problems: readonly string[];
  /** Sentences for the user. */
  readonly warnings: readonly string[];
  /** The PersistentVolumes to store instead of the exported ones. If the new cluster already has one, that version is listed. */
  readonly volumes: readonly PersistentVolume[];
  readonly claims: readonly PersistentVolumeClaim[];
  /** From the old nodes' names to those of their successors. */
  readonly nodes: ReadonlyMap<string, string>;
}

/** The directory that the new cluster's class of that name has for its volumes. */
const classPathOf = (volume: PersistentVolume, classes: readonly StorageClass[]): string | undefined =>
  classes.find(({ metadata, provisioner }) => metadata.name === classOf(volume) && provisioner === localPathProvisioner)
    ?.parameters?.['path'];

/** The old files may exceed their claim's size, which a replicated volume enforces. Only a conversion settles that. */
function unreplicatedWarnings({ volume }: CopiedVolume, classes: readonly StorageClass[]): string[] {
  const { namespace, name } = volume.spec.claimRef ?? {};
  if (!name || !replicatesVolumes(classes.find(({ metadata }) => metadata.name === classOf(volume)))) return [];
  return [
    `the claim ${namespace}/${name} gets one copy, though its class asks for two. After the import: balsactl volume convert ${name} -n ${namespace} --replicas 2`,
  ];
}

/** The copy never takes the place of the old directory, nor becomes its neighbour. */
async function targetPathOf({ volume, from }: CopiedVolume, node: Node, root: string): Promise<string> {
  const [real, old] = [await realPathOn(node, root), await realPathOn(node, dirname(from.path))];
  return join(root, real === old ? 'balsa' : '', directoryNameOf(volume));
}

/** The provisioner would have deleted the files, but not on a share that nothing here looks after. */
function keptInPlace(volume: PersistentVolume): PersistentVolume {
  const { hostPath, local } = volume.spec;
  if (!isProvisioned(volume) || (hostPath ?? local) === undefined) return volume;
  const finalizers = (volume.metadata.finalizers ?? []).filter((name) => !name.startsWith('external-provisioner.'));
  const mustExist = hostPath && { hostPath: { ...hostPath, type: 'Directory' } };
  const spec = { ...volume.spec, ...mustExist, persistentVolumeReclaimPolicy: 'Retain' };
  return { ...volume, metadata: { ...volume.metadata, finalizers }, spec };
}

/** A claim without a volume lets the scheduler choose again. */
function withNewNode(claim: PersistentVolumeClaim, mapping: ReadonlyMap<string, string>): PersistentVolumeClaim {
  const { [selectedNode]: old, ...annotations } = claim.metadata.annotations ?? {};
  if (old === undefined) return claim;
  const node = claim.spec.volumeName ? mapping.get(old) : undefined;
  return {
    ...claim,
    metadata: { ...claim.metadata, annotations: { ...annotations, ...(node && { [selectedNode]: node }) } },
  };
}

/** The old cluster may have made a volume since the export, or retained the files of a deleted one. */
async function unknownDirectoryWarnings(exported: Exported): Promise<string[]> {
  const known = objectsOf(exported, persistentvolumes).map((volume) => resolve('/', directoryOf(volume) ?? ''));
  const warnings: string[] = [];
  for (const doomed of new Set(doomedDirectories(exported)))
    for (const path of await volumeDirectoriesIn(join(doomed, 'storage')))
      if (!known.includes(path))
        warnings.push(
          `${path} is not a volume of this export, so it is not copied, and uninstalling the old cluster deletes it: if it is newer than the export, export again`,
        );
  return warnings;
}

/** Plans the volumes' copies without writing anything. `target` is the new cluster. */
export async function planVolumes(exported: Exported, target: ControlClient, flags: VolumeFlags): Promise<VolumePlan> {
  if (flags.volumeDir !== undefined && !isAbsolute(flags.volumeDir))
    throw new UsageError(`--volume-dir ${flags.volumeDir}: write an absolute path`);
  const { copied, others, warnings } = oldVolumesOf(exported);
  const [newNodes, stored] = await Promise.all([apiOf(target).items(nodes), listVolumes(target)]);
  const classes = await apiOf(target).items(storageclasses);
  const oldNodes = objectsOf<Node>(exported, nodes);
  const namesOf = (all: readonly Node[]): string[] => all.map(({ metadata }) => metadata.name ?? '');
  const oldNames = [...new Set([...namesOf(oldNodes), ...copied.map(({ from }) => from.node)])];
  const mapping = mapNodes(oldNames, namesOf(newNodes), flags.node?.split(','));
  const problems = new Set<string>();
  const volumes = others.map((volume) => withNewNodes(keptInPlace(volume), oldNodes, mapping));
  for (const one of copied) {
    const known = stored.find(({ metadata }) => metadata.uid === one.volume.metadata.uid);
    const node = newNodes.find(({ metadata }) => metadata.name === mapping.get(one.from.node));
    const root =
      volumesDirectoryIn(flags.volumeDir ?? classPathOf(one.volume, classes)) ?? (node && localPathRootOf(node));
    if (known !== undefined) volumes.push(known);
    else if (node === undefined)
      problems.add(
        `the old node ${one.from.node} has volumes, and this cluster has no node of that name: join one, or choose among ${namesOf(newNodes).join(', ')} with --node ${one.from.node}=<new node>`,
      );
    else if (root === undefined) problems.add(`node ${node.metadata.name} has not said where its volumes go`);
    else {
      const real = await realPathOn(node, resolve(root));
      const doomed = [...doomedDirectories(exported), ...copied.map(({ from }) => from.path)].find((path) =>
        isBelow(real, path),
      );
      if (doomed !== undefined)
        problems.add(
          `node ${node.metadata.name} would keep the copies in the old cluster's ${doomed}: choose another place with --volume-dir`,
        );
      volumes.push(importedVolume(one, node.metadata.name ?? '', await targetPathOf(one, node, resolve(root))));
    }
  }
  for (const problem of await whyNoCopyCanStart(volumes, stored, newNodes, flags)) problems.add(problem);
  const claims = objectsOf(exported, persistentvolumeclaims).map((claim) => withNewNode(claim, mapping));
  const unknown = await unknownDirectoryWarnings(exported);
  const unreplicated = copied.flatMap((one) => unreplicatedWarnings(one, classes));
  return {
    problems: [...problems],
    warnings: [...warnings, ...unknown, ...unreplicated],
    volumes,
    claims,
    nodes: mapping,
  };
}
