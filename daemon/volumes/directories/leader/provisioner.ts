import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import { classOf, selectedNode } from '../../../apimachinery/volume-match.ts';
import { asFileBacked } from '../../operations/rules/conversion.ts';
import { backupNamedBy } from '../../operations/rules/operation.ts';
import { replicasParameter, seededAt, withReplication } from '../../replication/rules/record.ts';
import { enforceSizeParameter } from '../rules/size.ts';
import {
  directoryParameterOf,
  localPathObject,
  localPathOf,
  localPathProvisioner,
  type VolumeType,
} from '../rules/volume.ts';
import { clonedClaimOf } from './data-source.ts';

/** Returns the field of the claim's spec that local-path volumes do not support, if it has one. */
export function unsupportedByLocalPath(claim: PersistentVolumeClaim): string | undefined {
  const { spec } = claim;
  if (spec.volumeMode === 'Block') return 'volumeMode: Block';
  const sources =
    (backupNamedBy(claim) ?? clonedClaimOf(claim)) === undefined ? (['dataSource', 'dataSourceRef'] as const) : [];
  return [...sources, ...(['selector', 'volumeAttributesClassName'] as const)].find((name) => spec[name]);
}

/** Names the parameters of a class that local-path volumes do not have, if there are any. */
export function describeUnknownParameters(storageClass: StorageClass): string | undefined {
  const known = [directoryParameterOf(storageClass), enforceSizeParameter, replicasParameter];
  const unknown = Object.keys(storageClass.parameters ?? {}).filter((name) => !known.includes(name));
  if (unknown.length === 0) return undefined;
  return `${localPathProvisioner} has only the parameters "${known.join('", "')}", and the class has ${unknown.join(', ')}`;
}

/** Why the class's `enforceSize` is invalid, if it is. */
export function whySizeIsRefused({ parameters }: StorageClass): string | undefined {
  const value = parameters?.[enforceSizeParameter] ?? 'false';
  if (value === 'true' || value === 'false') return undefined;
  return `the parameter ${enforceSizeParameter} of the class must be "true" or "false", not ${JSON.stringify(value)}`;
}

/** Returns a new volume with the record of its first copy. The replication controller adds the second. */
export function asReplicated(volume: PersistentVolume): PersistentVolume {
  const { node, path } = localPathOf(volume)!;
  const record = seededAt({ id: randomBytes(4).toString('hex'), node, path });
  return withReplication(asFileBacked(volume, volume.spec.capacity?.['storage'] ?? '0'), record);
}

/** Returns the volume type from the annotations that Rancher's local-path provisioner reads; undefined if they name no type. */
export function volumeTypeOf(claim: PersistentVolumeClaim, { metadata }: StorageClass): VolumeType | undefined {
  const text = claim.metadata.annotations?.['volumeType'] ?? metadata.annotations?.['defaultVolumeType'] ?? 'hostPath';
  return (['hostPath', 'local'] as const).find((type) => type.toLowerCase() === text.toLowerCase());
}

/**
 * The volume for a claim: a directory of its own on the chosen node, made by the kubelet when it is first mounted.
 * Undefined while no node has been chosen: the class must wait for one.
 */
export function localPathVolume(
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  directory: string,
  type: VolumeType,
): PersistentVolume | undefined {
  const node = claim.metadata.annotations?.[selectedNode];
  if (node === undefined) return undefined;
  const { namespace = '', name = '', uid = '' } = claim.metadata;
  const volumeName = `pvc-${uid}`;
  const path = join(directory, `${volumeName}_${namespace}_${name}`);
  return localPathObject(
    { volume: volumeName, node, path },
    {
      capacity: { storage: claim.spec.resources?.requests?.['storage'] ?? '0' },
      accessModes: claim.spec.accessModes ?? [],
      volumeMode: claim.spec.volumeMode ?? 'Filesystem',
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy ?? 'Delete',
      storageClassName: classOf(claim),
      ...(storageClass.mountOptions === undefined ? {} : { mountOptions: storageClass.mountOptions }),
      claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid },
    },
    type,
  );
}
