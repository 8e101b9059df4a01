import { type NodeFields, type PodFields, pod } from '../../../../daemon/apimachinery/testing/objects.ts';
import {
  claim,
  claimVolumes,
  type VolumeFields,
  volume,
} from '../../../../daemon/apimachinery/testing/storage-objects.ts';
import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import type { ObjectMeta } from '../../../../daemon/apimachinery/types/meta-v1.ts';
import { persistentvolumeclaims, persistentvolumes, pods } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from './cluster.ts';

/** Upstream attaches volumes only to nodes that ask for it, as every kubelet does. */
export const attachingNode: NodeFields = {
  annotations: { 'volumes.kubernetes.io/controller-managed-attach-detach': 'true' },
};

/** Creates a volume, and a claim of the same name for it. */
export async function createBoundClaim(
  cluster: ScenarioCluster,
  name: string,
  fields: VolumeFields = {},
  metadata: ObjectMeta = {},
): Promise<void> {
  const { spec } = await cluster.create(persistentvolumes, volume(name, fields, metadata));
  const { accessModes, storageClassName, volumeAttributesClassName } = spec;
  await cluster.create(
    persistentvolumeclaims,
    claim(name, { volumeName: name, accessModes, storageClassName, volumeAttributesClassName }),
  );
}

export const createConsumer = (
  cluster: ScenarioCluster,
  name: string,
  claims: string[],
  fields: PodFields = {},
): Promise<Pod> => cluster.create(pods, pod(name, { volumes: claimVolumes(...claims), ...fields }));
