import { pod } from '../../../../apimachinery/testing/objects.ts';
import { nodes, persistentvolumeclaims, persistentvolumes, pods } from '../../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../client/api-client.ts';
import { localPathObject, localPathRootAnnotation } from '../../../directories/rules/volume.ts';
import { drbdAnnotation } from '../../../replication/rules/report.ts';

const namespace = 'default';
const hostname = 'kubernetes.io/hostname';

/** Creates nodes, and bound claims and pods on the node `a`. */
export function objectMakers(client: ApiClient) {
  async function addNode(name: string, { spec = {}, ready = 'True', drbd = 'true' } = {}) {
    const annotations = { [localPathRootAnnotation]: `/${name}`, [drbdAnnotation]: drbd };
    const status = { conditions: [{ type: 'Ready', status: ready }], allocatable: { cpu: '2' } };
    await client.create(nodes, { metadata: { name, annotations, labels: { [hostname]: name } }, spec: {}, status });
    await client.patch(nodes, { name }, { spec: { taints: null, ...spec } }, { type: 'merge' });
  }

  async function addClaim(name: string, storageClassName = '', isLocalPath = true) {
    const [volume, accessModes, storage] = [`pvc-${name}`, ['ReadWriteOnce'], { storage: '1' }];
    const spec = { accessModes, volumeName: volume, resources: { requests: storage } };
    const { uid } = (await client.create(persistentvolumeclaims, { metadata: { namespace, name }, spec })).metadata;
    const object = localPathObject(
      { volume, node: 'a', path: `/a/${volume}_default_${name}` },
      { capacity: storage, accessModes, storageClassName, claimRef: { namespace, name, uid } },
    );
    await client.create(persistentvolumes, isLocalPath ? object : { ...object, metadata: { name: volume } });
    const bound = { status: { phase: 'Bound' } };
    await client.patch(persistentvolumes, { name: volume }, bound, { type: 'merge', subresource: 'status' });
  }

  async function addPod(name: string, claims: string[], fields = {}, isOwned = true) {
    const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
    const object = pod(name, { nodeName: 'a', volumes, ...fields });
    object.metadata.labels = { app: name };
    const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid: name, controller: true };
    if (isOwned) object.metadata.ownerReferences = [owner];
    await client.create(pods, object);
  }

  return { addNode, addClaim, addPod };
}
