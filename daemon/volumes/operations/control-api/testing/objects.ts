import type { Test } from 'tap';
import { startTestingServer } from '../../../../api/testing/server.ts';
import { pod } from '../../../../apimachinery/testing/objects.ts';
import * as r from '../../../../apimachinery/types/resources.ts';
import { localPathObject, localPathRootAnnotation } from '../../../directories/rules/volume.ts';
import { drbdAnnotation } from '../../../replication/rules/report.ts';
import { operationOf } from '../../rules/operation.ts';

const namespace = 'default';
export const administrator = { name: 'test', groups: ['system:masters'] };
const hostname = 'kubernetes.io/hostname';

/** Starts an API server, in which the test can create nodes, and bound claims and pods on the node `a`. */
export async function startVolumeApi(t: Test, caller = administrator) {
  const server = await startTestingServer();
  t.teardown(() => server.stop());
  const client = server.api.clientFor(caller);
  await client.create(r.serviceaccounts, { metadata: { namespace, name: 'default' } });

  async function addNode(name: string, { spec = {}, ready = 'True', drbd = 'true' } = {}) {
    const annotations = { [localPathRootAnnotation]: `/${name}`, [drbdAnnotation]: drbd };
    const status = { conditions: [{ type: 'Ready', status: ready }], allocatable: { cpu: '2' } };
    await client.create(r.nodes, { metadata: { name, annotations, labels: { [hostname]: name } }, spec: {}, status });
    await client.patch(r.nodes, { name }, { spec: { taints: null, ...spec } }, { type: 'merge' });
  }

  async function addClaim(name: string, storageClassName = '', isLocalPath = true) {
    const [volume, accessModes, storage] = [`pvc-${name}`, ['ReadWriteOnce'], { storage: '1' }];
    const spec = { accessModes, volumeName: volume, resources: { requests: storage } };
    const { uid } = (await client.create(r.persistentvolumeclaims, { metadata: { namespace, name }, spec })).metadata;
    const object = localPathObject(
      { volume, node: 'a', path: `/a/${volume}_default_${name}` },
      { capacity: storage, accessModes, storageClassName, claimRef: { namespace, name, uid } },
    );
    await client.create(r.persistentvolumes, isLocalPath ? object : { ...object, metadata: { name: volume } });
    const bound = { status: { phase: 'Bound' } };
    await client.patch(r.persistentvolumes, { name: volume }, bound, { type: 'merge', subresource: 'status' });
  }

  async function addPod(name: string, claims: string[], fields = {}, isOwned = true) {
    const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
    const object = pod(name, { nodeName: 'a', volumes, ...fields });
    object.metadata.labels = { app: name };
    const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid: name, controller: true };
    if (isOwned) object.metadata.ownerReferences = [owner];
    await client.create(r.pods, object);
  }

  const operationOn = async (claim: string) =>
    operationOf(await client.get(r.persistentvolumes, { name: `pvc-${claim}` }));
  return { server, client, addNode, addClaim, addPod, operationOn };
}
