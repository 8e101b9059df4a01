import { chmodSync, mkdirSync } from 'node:fs';
import { persistentvolumeclaims, persistentvolumes } from '../../../../daemon/apimachinery/types/resources.ts';
import type { Server } from './controllers.ts';
import { storageDir } from './layout.ts';

const provisioner = 'rancher.io/local-path';

/** Gives each claim of this node the directory and PersistentVolume that rancher/local-path-provisioner gives it in k3s. */
export async function provisionClaims({ client, name: ownNode }: Server): Promise<void> {
  const existing = new Set((await client.list(persistentvolumes)).items.map(({ metadata }) => metadata.name));
  for (const { metadata, spec } of (await client.list(persistentvolumeclaims)).items) {
    const { uid, namespace, resourceVersion, annotations = {} } = metadata;
    const name = `pvc-${uid}`;
    const node = annotations['volume.kubernetes.io/selected-node'];
    if (
      annotations['volume.kubernetes.io/storage-provisioner'] !== provisioner ||
      node !== ownNode ||
      existing.has(name)
    )
      continue;
    const path = `${storageDir}/${name}_${namespace}_${metadata.name}`;
    mkdirSync(path, { recursive: true, mode: 0o700 });
    chmodSync(path, 0o777);
    const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: [node] };
    await client.create(persistentvolumes, {
      metadata: {
        name,
        annotations: { 'pv.kubernetes.io/provisioned-by': provisioner, 'local.path.provisioner/selected-node': node },
      },
      spec: {
        accessModes: spec.accessModes,
        capacity: spec.resources.requests,
        storageClassName: spec.storageClassName,
        persistentVolumeReclaimPolicy: 'Delete',
        claimRef: {
          apiVersion: 'v1',
          kind: 'PersistentVolumeClaim',
          name: metadata.name,
          namespace,
          uid,
          resourceVersion,
        },
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
      },
    });
  }
}
