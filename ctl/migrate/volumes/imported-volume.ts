// The PersistentVolume that waits for the files of an old one.
import { createHash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import type { PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  firstGeneration,
  localPathFinalizer,
  localPathObject,
  makeRequestAnnotation,
} from '../../../daemon/volumes/directories/rules/volume.ts';
import { withOperation } from '../../../daemon/volumes/operations/rules/operation-writes.ts';
import { type CopiedVolume, isProvisioned } from './old-volumes.ts';

/** The volume's path until its files have arrived. Below /sys, nothing can create an empty directory for a pod. */
const unfilledDirectory = '/sys/balsa-not-copied';
/** Nothing in the new cluster would remove it. */
const provisionerFinalizer = 'external-provisioner.volume.kubernetes.io/finalizer';
const maxNameLength = 255;

/** Such as the provisioner would have named it. A retained volume may have no claim. */
export function directoryNameOf({ metadata, spec: { claimRef } }: PersistentVolume): string {
  const name = `${metadata.name}_${claimRef?.namespace ?? 'none'}_${claimRef?.name ?? 'none'}`;
  return name.slice(0, maxNameLength);
}

/** Builds an imported volume deterministically, so that an import can be repeated. */
export function importedVolume({ volume, from }: CopiedVolume, node: string, path: string): PersistentVolume {
  const { metadata } = volume;
  const { hostPath, local, ...spec } = volume.spec;
  // An administrator's own volume was never deleted with its claim.
  if (!isProvisioned(volume)) spec.persistentVolumeReclaimPolicy = 'Retain';
  const target = { volume: metadata.name ?? '', node, path };
  const unfilled = { ...target, path: join(unfilledDirectory, basename(path)) };
  const made = localPathObject(unfilled, spec, local === undefined ? 'hostPath' : 'local');
  const kept = Object.entries(metadata.annotations ?? {}).filter(
    ([key]) => !key.startsWith('balsa.io/') && key !== 'local.path.provisioner/selected-node',
  );
  const order = { [makeRequestAnnotation]: String(firstGeneration) };
  const annotations = { ...Object.fromEntries(kept), ...made.metadata.annotations, ...order };
  const finalizers = [
    ...(metadata.finalizers ?? []).filter((name) => ![provisionerFinalizer, localPathFinalizer].includes(name)),
    ...(made.metadata.finalizers ?? []),
  ];
  return withOperation(
    { ...volume, metadata: { ...metadata, annotations, finalizers }, spec: made.spec },
    {
      id: createHash('sha256')
        .update(`${metadata.uid}/${dirname(path)}`)
        .digest('hex')
        .slice(0, 12),
      type: 'Import',
      step: 'Fill',
      source: target,
      target,
      generation: firstGeneration,
      oldDirectory: from,
      orderedBy: 'migrate',
    },
  );
}
