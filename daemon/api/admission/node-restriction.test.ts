import t from 'tap';
import { attribute, ids, specRequest } from '../../apimachinery/testing/certificate-requests.ts';
import type { Answer } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { bindRole } from '../testing/set-up.ts';

const { http: admin, connectAs } = await serveApi(t);
const node = connectAs('system:node:n1', ['system:nodes']);

const base = '/api/v1/namespaces/default';
const containers = [{ name: 'c', image: 'i', env: [{ name: 'PASSWORD', value: 'marker' }] }];
const mirrored = { 'kubernetes.io/config.mirror': 'hash' };
await admin.post(`${base}/serviceaccounts`, { metadata: { name: 'default' } });
const { uid } = (await admin.post('/api/v1/nodes', { metadata: { name: 'n1' } })).body.metadata;
await admin.post('/api/v1/nodes', { metadata: { name: 'n2', annotations: { a: 'marker' } } });
const own = await admin.post(`${base}/pods`, { metadata: { name: 'own' }, spec: { nodeName: 'n1', containers } });
await admin.post(`${base}/pods`, { metadata: { name: 'other' }, spec: { nodeName: 'n2', containers } });

const owner = { apiVersion: 'v1', kind: 'Node', name: 'n1', uid, controller: true };
const mirror = (spec: object, metadata: object = {}) => ({
  metadata: { name: 'mirror', annotations: mirrored, ownerReferences: [owner], ...metadata },
  spec: { nodeName: 'n1', containers, ...spec },
});
const volume = (source: object) => ({ volumes: [{ name: 'v', ...source }] });
const projected = (source: object) => volume({ projected: { sources: [source] } });
const merge = (path: string, patch: object) => node.merge(`${path}?dryRun=All`, patch);

type Row = readonly [situation: string, send: () => Promise<Answer>, refusal?: string];

/** A row without a refusal must succeed. */
function check(name: string, rows: readonly Row[]): void {
  t.test(name, async (t) => {
    for (const [situation, send, refusal] of rows) {
      const { code, body } = await send();
      if (refusal === undefined) t.ok(code < 300, situation, { body });
      else t.match(`${code} ${body.message}`, refusal, situation);
    }
  });
}

const create = (spec: object, metadata?: object) => () => node.post(`${base}/pods?dryRun=All`, mirror(spec, metadata));
const claimTemplate = { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1' } } } };

check('a mirror pod refers to no API object', [
  ['a host path', create(volume({ hostPath: { path: '/' } }))],
  ['a volume without a type', create(volume({}))],
  ['a projected downward API', create(projected({ downwardAPI: {} }))],
  ['CephFS without a Secret', create(volume({ cephfs: { monitors: ['m'] } }))],
  ['a CSI volume', create(volume({ csi: { driver: 'd' } })), 'reference csidrivers (via CSI volumes)'],
  ['GlusterFS', create(volume({ glusterfs: { endpoints: 'e', path: 'p' } })), 'reference endpoints'],
  ['a claim', create(volume({ persistentVolumeClaim: { claimName: 'c' } })), 'reference persistentvolumeclaims'],
  [
    'an ephemeral volume',
    create(volume({ ephemeral: { volumeClaimTemplate: claimTemplate } })),
    'via ephemeral volumes',
  ],
  ['a projected ConfigMap', create(projected({ configMap: { name: 'c' } })), 'reference configmaps'],
  ['a resource claim', create({ resourceClaims: [{ name: 'r', resourceClaimName: 'r' }] }), 'reference resourceclaims'],
  ['a service account', create({ serviceAccountName: 'default' }), 'may not reference service accounts'],
  ['the old field for one', create({ serviceAccount: 'default' }), 'may not reference service accounts'],
  ['a token', create(projected({ serviceAccountToken: { path: 't' } })), 'may not use ServiceAccountToken'],
  ['a pull Secret', create({ imagePullSecrets: [{ name: 's' }] }), 'may not reference secrets'],
  [
    'the Secret of CephFS',
    create(volume({ cephfs: { monitors: ['m'], secretRef: { name: 's' } } })),
    'reference secrets',
  ],
  [
    'the Secret of Azure Files',
    create(volume({ azureFile: { secretName: 's', shareName: 's' } })),
    'reference secrets',
  ],
]);

check('a mirror pod belongs to its node', [
  ['no annotation', create({}, { annotations: {} }), 'can only create mirror pods'],
  ['another node', create({ nodeName: 'n2' }), 'spec.nodeName set to itself'],
  ['two owners', create({}, { ownerReferences: [owner, { ...owner, uid: 'x' }] }), 'a single owner reference'],
  ['another owner', create({}, { ownerReferences: [{ ...owner, name: 'n2' }] }), 'an owner reference set to itself'],
  ['no controller', create({}, { ownerReferences: [{ ...owner, controller: false }] }), 'a controller owner reference'],
  ['a blocked owner', create({}, { ownerReferences: [{ ...owner, blockOwnerDeletion: true }] }), 'blockOwnerDeletion'],
  ['a finalizer', create({}, { finalizers: ['a.example/b'] }), 'not allowed to modify finalizers'],
]);

const ownNode = (patch: object) => () => merge('/api/v1/nodes/n1', patch);
const label = (key: string, value = 'x') => ownNode({ metadata: { labels: { [key]: value } } });
const configSource = { configMap: { namespace: 'a', name: 'b', kubeletConfigKey: 'c' } };

check('a node does not draw pods to itself', [
  ['a label of its own', label('example.com/a')],
  ['a zone', label('topology.kubernetes.io/zone')],
  ["a label of the kubelet's domain", label('a.kubelet.kubernetes.io/b')],
  ['a host name', label('kubernetes.io/hostname')],
  ["another node's host name", label('kubernetes.io/hostname', 'n2'), 'to the name of another node'],
  ['a role', label('node-role.kubernetes.io/control-plane'), 'not allowed to modify labels'],
  ['a restricted subdomain', label('a.node-restriction.kubernetes.io/b'), 'not allowed to modify labels'],
  ['a label of k8s.io', label('k8s.io/a'), 'not allowed to modify labels'],
  ['no taints', ownNode({ spec: { taints: null } }), 'not allowed to modify taints'],
  ['an absence', ownNode({ metadata: { annotations: { 'balsa.io/absence': '0/9' } } }), 'modify the annotation'],
  ['an owner', ownNode({ metadata: { ownerReferences: [owner] } }), 'not allowed to modify ownerReferences'],
  ['a config source', ownNode({ spec: { configSource } }), 'not allowed to update configSource'],
  ['a finalizer', ownNode({ metadata: { finalizers: ['a.example/b'] } }), 'not allowed to modify finalizers'],
]);

const ownStatus = (patch: object) => () => merge(`${base}/pods/own/status`, patch);
const evict = (name: string) => () =>
  node.post(`${base}/pods/${name}/eviction?dryRun=All`, {
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name },
  });

check("a node reports its pods' status, and no more", [
  ['a phase', ownStatus({ status: { phase: 'Running' } })],
  ['an eviction', evict('own')],
  ["the eviction of another node's pod", evict('other'), 'can only evict pods'],
  ['labels', ownStatus({ metadata: { labels: { a: 'b' } } }), 'cannot update labels'],
  ['the mirror annotation', ownStatus({ metadata: { annotations: mirrored } }), 'may not add mirror pod annotation'],
  ['a finalizer', ownStatus({ metadata: { finalizers: ['a.example/b'] } }), 'not allowed to modify finalizers'],
  ['a claim', ownStatus({ status: { resourceClaimStatuses: [{ name: 'r' }] } }), 'cannot update resource claim'],
]);

const lease = (namespace: string, name: string) => () =>
  node.post(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases?dryRun=All`, { metadata: { name } });
const csiNode = (name: string) => () =>
  node.post('/apis/storage.k8s.io/v1/csinodes?dryRun=All', { metadata: { name }, spec: { drivers: [] } });
const slice = (where: object) => () =>
  node.post('/apis/resource.k8s.io/v1/resourceslices?dryRun=All', {
    metadata: { name: 's' },
    spec: { driver: 'a.example', pool: { name: 'p', resourceSliceCount: 1, generation: 1 }, ...where },
  });
const csr =
  (...users: string[]) =>
  () =>
    node.post('/apis/certificates.k8s.io/v1/certificatesigningrequests?dryRun=All', {
      metadata: { name: 'r' },
      spec: {
        request: specRequest(users.map((user) => attribute(ids.CN, `system:node:${user}`))),
        signerName: 'kubernetes.io/kube-apiserver-client-kubelet',
        usages: ['client auth'],
      },
    });

check('a node creates objects in its own name', [
  ['its lease', lease('kube-node-lease', 'n1')],
  ['another lease', lease('kube-node-lease', 'n2'), 'same name as the requesting node'],
  ['a lease elsewhere', lease('kube-system', 'n1'), 'can only access leases in'],
  ['its CSINode', csiNode('n1')],
  ['another CSINode', csiNode('n2'), 'same name as the requesting node'],
  ['its slice', slice({ nodeName: 'n1' })],
  ['a slice of all nodes', slice({ allNodes: true }), 'same NodeName as the requesting node'],
  ['its certificate', csr('n1')],
  ['a second common name', csr('n1', 'n2'), 'can only create a node CSR with CN=system:node:n1'],
]);

t.test("no answer shows a node another node's pod or Node", async (t) => {
  const other = `${base}/pods/other`;
  await admin.delete(other);
  const guess = [{ op: 'test', path: '/spec/containers/0/env/0/value', value: 'wrong' }];
  const answers = {
    'a patch of the wrong type': await merge(`${other}/status`, { status: { phase: 1 } }),
    'a guess by JSON patch': await node.patch(`${other}/status`, 'json-patch+json', guess),
    'a repeated deletion': await node.delete(other),
    'a patch of the Node': await merge('/api/v1/nodes/n2', { spec: { unschedulable: 1 } }),
  };
  for (const [situation, { code, text }] of Object.entries(answers)) {
    t.same([code, text.includes('marker')], [403, false], situation);
  }
  t.equal(
    (await node.delete(other, { preconditions: { uid: 'earlier' } })).code,
    409,
    'its own pod of that name is gone',
  );
});

t.test('a mirror pod that an earlier release accepted gives its node nothing', async (t) => {
  const stored = await admin.post(`${base}/pods`, mirror(volume({ configMap: { name: 'private' } })));
  t.equal(stored.code, 201);
  t.equal((await node.get(`${base}/pods/mirror`)).code, 200);
  t.match((await node.get(`${base}/configmaps/private`)).body.message, 'no relationship found');
  const token = ({ name, uid }: { name: string; uid: string }) =>
    node.post(`${base}/serviceaccounts/default/token`, {
      spec: { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid } },
    });
  t.equal((await token(own.body.metadata)).code, 201);
  t.match((await token(stored.body.metadata)).body.message, 'pod running with different serviceaccount name');
});

t.test('more rights by RBAC lift no restriction', async (t) => {
  const nameless = { 'impersonate-user': 'system:node:', 'impersonate-group': 'system:nodes' };
  t.match(
    (await admin.get('/api/v1/pods?fieldSelector=spec.nodeName=', nameless)).body.message,
    'unknown node for user',
  );
  await bindRole(admin, 'cluster-admin', { kind: 'Group', name: 'system:nodes' });
  const image = { spec: { containers: [{ name: 'c', image: 'other' }] } };
  t.match((await merge(`${base}/pods/own`, image)).body.message, 'can only create and delete mirror pods');
  for (const subresource of ['resize', 'ephemeralcontainers']) {
    t.match((await merge(`${base}/pods/own/${subresource}`, {})).body.message, 'unexpected pod subresource');
  }
  const binding = { metadata: { name: 'own', annotations: mirrored }, target: { name: 'n1' } };
  t.match((await node.post(`${base}/pods/own/binding`, binding)).body.message, 'unexpected pod subresource');
  const unbound = mirror({ nodeName: '' });
  t.match((await admin.post(`${base}/pods`, unbound, nameless)).body.message, 'could not determine node from user');
});
