import t from 'tap';
import type { Pod, Secret } from '../../apimachinery/types/core-v1.ts';
import {
  configmaps,
  leases,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  resourceclaims,
  secrets,
  serviceaccounts,
  volumeattachments,
} from '../../apimachinery/types/resources.ts';
import { grownAnnotation, growRequestAnnotation } from '../../volumes/directories/rules/size.ts';
import {
  deleteRequestAnnotation,
  generationAnnotation,
  localPathObject,
  makeRequestAnnotation,
} from '../../volumes/directories/rules/volume.ts';
import { serveApi } from '../testing/serve-api.ts';

const { server, client: admin } = await serveApi(t);
const kubelet = server.api.clientFor({ name: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] });
const namespace = 'default';
const failure = (promise: Promise<unknown>) =>
  promise.then(
    () => '',
    (error: Error) => error.message,
  );

t.test('a kubelet reads what its pods refer to, and writes what is its own', async (t) => {
  await admin.create(serviceaccounts, { metadata: { namespace, name: 'default' } });
  for (const name of ['used', 'unused']) {
    await admin.create(secrets, { metadata: { namespace, name } } as Secret);
    await admin.create(configmaps, { metadata: { namespace, name } });
  }
  const spec = {
    nodeName: 'n1',
    containers: [{ name: 'c', image: 'i', envFrom: [{ secretRef: { name: 'used' } }] }],
    volumes: [{ name: 'v', configMap: { name: 'used' } }],
  };
  const mine = await admin.create(pods, { metadata: { namespace, name: 'mine' }, spec } as Pod);
  const other = await admin.create(pods, {
    metadata: { namespace, name: 'other' },
    spec: { ...spec, nodeName: 'n2' },
  } as Pod);

  t.equal(await failure(kubelet.get(secrets, { namespace, name: 'used' })), '');
  t.equal(await failure(kubelet.get(configmaps, { namespace, name: 'used' })), '');
  t.equal(await failure(kubelet.list(secrets, { namespace, fieldSelector: 'metadata.name=used' })), '');
  t.equal(
    await failure(kubelet.get(secrets, { namespace, name: 'unused' })),
    `secrets "unused" is forbidden: User "system:node:n1" cannot get resource "secrets" in API group "" in the namespace "default": no relationship found between node 'n1' and this object`,
  );
  t.match(await failure(kubelet.list(secrets, { namespace })), 'No Object name found');
  t.match(await failure(kubelet.delete(secrets, { namespace, name: 'used' })), 'can only read resources of this type');
  const token = (podName: string, uid: string | undefined) => {
    const boundObjectRef = { kind: 'Pod', apiVersion: 'v1', name: podName, uid };
    const key = { namespace, name: 'default' };
    return failure(kubelet.createSubresource(serviceaccounts, key, 'token', { spec: { boundObjectRef } }));
  };
  t.equal(await token('mine', mine.metadata.uid), '');
  t.match(await token('other', other.metadata.uid), 'bound to a pod scheduled on a different node');

  t.equal(await failure(kubelet.create(nodes, { metadata: { name: 'n1' }, spec: {} })), '');
  t.equal(await failure(kubelet.get(nodes, { name: 'n1' })), '');
  t.match(await failure(kubelet.get(nodes, { name: 'n2' })), "node 'n1' cannot read 'n2', only its own Node object");
  t.match(await failure(kubelet.list(nodes)), "node 'n1' cannot read all nodes, only its own Node object");
  t.equal(await failure(kubelet.get(pods, { namespace, name: 'mine' })), '');
  t.match(await failure(kubelet.get(pods, { namespace, name: 'other' })), 'no relationship found');
  t.equal(await failure(kubelet.list(pods, { fieldSelector: 'spec.nodeName=n1' })), '');
  t.match(
    await failure(kubelet.list(pods, { fieldSelector: 'spec.nodeName=n2' })),
    'can only list/watch pods with spec.nodeName field selector',
  );
  t.match(
    await failure(kubelet.get(leases, { namespace: 'kube-node-lease', name: 'n2' })),
    'can only access node lease with the same name as the requesting node',
  );
  t.match(
    await failure(kubelet.create(nodes, { metadata: { name: 'n2' }, spec: {} })),
    'is not allowed to modify node "n2"',
  );
  const status = { status: { phase: 'Running' } };
  const options = { type: 'merge', subresource: 'status' } as const;
  t.equal(await failure(kubelet.patch(pods, { namespace, name: 'mine' }, status, options)), '');
  t.match(
    await failure(kubelet.patch(pods, { namespace, name: 'other' }, status, options)),
    'can only update pod status for pods with spec.nodeName set to itself',
  );
  t.match(await failure(kubelet.delete(pods, { namespace, name: 'other' })), 'can only delete pods');

  await admin.delete(pods, { namespace, name: 'mine' }, { gracePeriodSeconds: 0 });
  t.match(await failure(kubelet.get(secrets, { namespace, name: 'used' })), 'no relationship found');
});

t.test('a kubelet reads the volumes of its pods, what opens them, and the devices they claim', async (t) => {
  for (const name of ['opens', 'other-opens']) await admin.create(secrets, { metadata: { namespace, name } } as Secret);
  for (const [name, secret] of [
    ['mine', 'opens'],
    ['other', 'other-opens'],
  ] as const) {
    const resources = { requests: { storage: '1Gi' } };
    const common = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
    await admin.create(persistentvolumeclaims, {
      metadata: { namespace, name },
      spec: { ...common, resources, volumeName: name },
    });
    const csi = { driver: 'd', volumeHandle: name, nodeStageSecretRef: { name: secret, namespace } };
    const claimRef = { namespace, name };
    await admin.create(persistentvolumes, {
      metadata: { name },
      spec: { ...common, capacity: { storage: '1Gi' }, csi, claimRef },
    });
    const nodeName = name === 'mine' ? 'n1' : 'n2';
    const source = { persistentVolumeName: name };
    await admin.create(volumeattachments, { metadata: { name }, spec: { attacher: 'd', nodeName, source } });
    await admin.create(resourceclaims, { metadata: { namespace, name }, spec: {} });
    await admin.create(pods, {
      metadata: { namespace, name: `uses-${name}` },
      spec: {
        nodeName,
        containers: [{ name: 'c', image: 'i' }],
        volumes: [{ name: 'v', persistentVolumeClaim: { claimName: name } }],
        resourceClaims: [{ name: 'r', resourceClaimName: name }],
      },
    } as Pod);
  }
  const reads = (name: string, secret: string) =>
    Promise.all([
      failure(kubelet.get(persistentvolumeclaims, { namespace, name })),
      failure(kubelet.get(persistentvolumes, { name })),
      failure(kubelet.get(volumeattachments, { name })),
      failure(kubelet.get(resourceclaims, { namespace, name })),
      failure(kubelet.get(secrets, { namespace, name: secret })),
    ]);
  t.same(await reads('mine', 'opens'), ['', '', '', '', '']);
  for (const text of await reads('other', 'other-opens')) t.match(text, 'no relationship found');
  // Not NotFound, on which a kubelet of the first release deletes the data.
  t.match(await failure(kubelet.get(persistentvolumes, { name: 'gone' })), 'no relationship found');
  t.match(await failure(kubelet.list(persistentvolumes)), 'can only get individual resources of this type');
  for (const resource of [persistentvolumes, persistentvolumeclaims]) {
    const watch = (name: string) => {
      const options = { ...(resource.namespaced && { namespace }), fieldSelector: `metadata.name=${name}` };
      const events = kubelet.watch(resource, options)[Symbol.asyncIterator]();
      return failure(events.next().then(() => events.return?.()));
    };
    t.equal(await watch('mine'), '');
    t.match(await watch('other'), 'no relationship found');
  }
});

t.test('a kubelet reads its local-path volumes, and reports only on those', async (t) => {
  const report = (name: string, patch: object = { status: { reason: 'DirectoryRemoved' } }) =>
    failure(kubelet.patch(persistentvolumes, { name }, patch, { type: 'merge', subresource: 'status' }));
  const annotate = (annotations: object) => ({ metadata: { annotations } });
  for (const node of ['n1', 'n2']) {
    const name = `pvc-${node}`;
    await admin.create(
      persistentvolumes,
      localPathObject(
        { volume: name, node, path: `/volumes/${name}_default_a` },
        {
          capacity: { storage: '1' },
          accessModes: ['ReadWriteOnce'],
          persistentVolumeReclaimPolicy: 'Delete',
          claimRef: { namespace, name: 'a', uid: node },
        },
      ),
    );
    await admin.patch(persistentvolumes, { name }, annotate({ [makeRequestAnnotation]: '1' }), { type: 'merge' });
  }
  t.equal(await failure(kubelet.get(persistentvolumes, { name: 'pvc-n1' })), '');
  t.match(await failure(kubelet.get(persistentvolumes, { name: 'pvc-n2' })), 'no relationship found');
  t.equal(await report('pvc-n1'), '');
  t.match(await report('pvc-n2'), 'no relationship found');
  t.match(await report('pvc-n1', { status: { phase: 'Available' } }), 'other than status.reason');
  t.match(await report('pvc-n1', { metadata: { labels: { a: 'b' } } }), 'other than status.reason');
  t.equal(await report('pvc-n1', annotate({ [makeRequestAnnotation]: null, [generationAnnotation]: '1' })), '');
  for (const change of [
    { [makeRequestAnnotation]: '2' },
    { [generationAnnotation]: null },
    { [deleteRequestAnnotation]: 'a' },
    { [growRequestAnnotation]: '2Gi' },
    { [grownAnnotation]: '2Gi' },
  ])
    t.match(await report('pvc-n1', annotate(change)), 'other than status.reason', JSON.stringify(change));
  await admin.patch(persistentvolumes, { name: 'pvc-n1' }, annotate({ [growRequestAnnotation]: '2Gi' }), {
    type: 'merge',
  });
  t.equal(await report('pvc-n1', annotate({ [grownAnnotation]: '2Gi' })), '');
});

t.test('a kubelet makes mirror pods that belong to its node and refer to nothing', async (t) => {
  const uid = (await admin.get(nodes, { name: 'n1' })).metadata.uid;
  const owner = { apiVersion: 'v1', kind: 'Node', name: 'n1', uid: uid!, controller: true };
  const mirror = (owners: object[], spec: object = {}) => ({
    metadata: {
      namespace,
      name: 'static-n1',
      annotations: { 'kubernetes.io/config.mirror': 'h' },
      ownerReferences: owners,
    },
    spec: { nodeName: 'n1', containers: [{ name: 'c', image: 'i' }], ...spec },
  });
  const make = (...[owners, spec]: Parameters<typeof mirror>) =>
    failure(kubelet.create(pods, mirror(owners, spec) as Pod));
  t.match(await make([]), 'node "n1" can only create pods with an owner reference set to itself');
  t.match(await make([{ ...owner, uid: 'x' }]), `node n1 UID mismatch: expected x got ${uid}`);
  const volumes = [{ name: 'v', configMap: { name: 'used' } }];
  t.match(await make([owner], { volumes }), 'node "n1" can not create pods that reference configmaps');
  t.equal(await make([owner]), '');
  const labels = { 'node-restriction.kubernetes.io/x': 'y' };
  t.match(
    await failure(kubelet.patch(nodes, { name: 'n1' }, { metadata: { labels } }, { type: 'merge' })),
    'nodes "n1" is forbidden: is not allowed to modify labels: node-restriction.kubernetes.io/x',
  );
});
