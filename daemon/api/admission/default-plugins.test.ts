import t from 'tap';
import { pod, workload } from '../../apimachinery/testing/objects.ts';
import { claim, volume } from '../../apimachinery/testing/storage-objects.ts';
import { createSigningRequest } from '../../transport/tls/certificate.ts';
import type { TestingHttp } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { grantRole } from '../testing/set-up.ts';

const { server, http, connectAs } = await serveApi(t);
const kubelet = connectAs('system:node:n1', ['system:nodes']);

await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
const pods = '/api/v1/namespaces/default/pods';
const containers = [{ name: 'c', image: 'i' }];
const refusalOf = async (path: string, object: object) => (await http.post(path, object)).body.message;

t.test('how a pod preempts follows from its priority class alone', async (t) => {
  t.equal((await http.post(`${pods}?dryRun=All`, pod('p', { preemptionPolicy: 'PreemptLowerPriority' }))).code, 201);
  t.equal(
    await refusalOf(`${pods}?dryRun=All`, pod('p', { preemptionPolicy: 'Never' })),
    'pods "p" is forbidden: the string value of PreemptionPolicy (Never) must not be provided in pod spec; priority admission controller computed PreemptLowerPriority from the given PriorityClass name',
  );
});

t.test('a runtime class gives its overhead and its nodes', async (t) => {
  const scheduling = { nodeSelector: { kata: 'yes' }, tolerations: [{ key: 'kata', operator: 'Exists' }] };
  const overhead = { podFixed: { cpu: '250m' } };
  const kata = { metadata: { name: 'kata' }, handler: 'kata', overhead, scheduling };
  t.equal((await http.post('/apis/node.k8s.io/v1/runtimeclasses', kata)).code, 201);
  const missing = { metadata: { name: 'a' }, spec: { runtimeClassName: 'none', containers } };
  const refused = await http.post(pods, missing);
  t.equal(refused.code, 403);
  t.equal(refused.body.message, 'pods "a" is forbidden: pod rejected: RuntimeClass "none" not found');
  const made = await http.post(pods, { metadata: { name: 'a' }, spec: { runtimeClassName: 'kata', containers } });
  t.equal(made.code, 201);
  t.same(made.body.spec.overhead, { cpu: '250m' });
  t.same(made.body.spec.nodeSelector, { kata: 'yes' });
  t.match(made.body.spec.tolerations.at(-1), { key: 'kata', operator: 'Exists' });
  const elsewhere = { runtimeClassName: 'kata', nodeSelector: { kata: 'no' }, containers };
  t.equal(
    await refusalOf(pods, { metadata: { name: 'b' }, spec: elsewhere }),
    'pods "b" is forbidden: conflict: runtimeClass.scheduling.nodeSelector[kata] = yes; pod.spec.nodeSelector[kata] = no',
  );
  t.equal(
    await refusalOf(pods, { metadata: { name: 'b' }, spec: { overhead: { cpu: '1' }, containers } }),
    'pods "b" is forbidden: pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead',
  );
  t.equal((await http.post(pods, { metadata: { name: 'none' }, spec: { overhead: {}, containers } })).code, 201);
  t.match((await http.post(pods, { metadata: { name: 'b' }, spec: { runtimeClassName: '', containers } })).body, {
    code: 422,
    message: 'spec.runtimeClassName: Invalid value: ""',
  });
});

t.test('a new node is tainted until it is ready', async (t) => {
  const node = await http.post('/api/v1/nodes', { metadata: { name: 'n' } });
  t.same(node.body.spec.taints, [{ key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' }]);
});

t.test('a pod that gets a node learns where that stands', async (t) => {
  const labels = { 'topology.kubernetes.io/zone': 'a', 'topology.kubernetes.io/region': 'west', other: 'x' };
  await http.post('/api/v1/nodes', { metadata: { name: 'here', labels } });
  const made = await http.post(pods, { metadata: { name: 'bound', labels: { app: 'web' } }, spec: { containers } });
  t.same(made.body.metadata.labels, { app: 'web' });
  const bound = await http.post(`${pods}/bound/binding`, {
    apiVersion: 'v1',
    kind: 'Binding',
    metadata: { name: 'bound' },
    target: { kind: 'Node', name: 'here' },
  });
  t.equal(bound.code, 201, bound.text);
  const { other: _other, ...copied } = labels;
  t.same((await http.get(`${pods}/bound`)).body.metadata.labels, { app: 'web', ...copied });
  const placed = await http.post(pods, { metadata: { name: 'placed' }, spec: { nodeName: 'here', containers } });
  t.same(placed.body.metadata.labels, copied);
});

t.test('claims and volumes are protected, and grow only where they can', async (t) => {
  const claims = '/api/v1/namespaces/default/persistentvolumeclaims';
  const made = await http.post(claims, claim('c'));
  t.same(made.body.metadata.finalizers, ['kubernetes.io/pvc-protection']);
  t.equal(made.body.spec.storageClassName, 'local-path', 'the default class');
  const madeVolume = await http.post('/api/v1/persistentvolumes', volume('v'));
  t.same(madeVolume.body.metadata.finalizers, ['kubernetes.io/pv-protection']);
  const grow = () => http.merge(`${claims}/c`, { spec: { resources: { requests: { storage: '2Gi' } } } });
  const early = await grow();
  t.equal(early.code, 422, 'a claim that is not bound does not change at all');
  await http.merge(`${claims}/c/status`, { status: { phase: 'Bound' } });
  const defaultClass = '/apis/storage.k8s.io/v1/storageclasses/local-path';
  await http.merge(defaultClass, { allowVolumeExpansion: false });
  t.equal(
    (await grow()).body.message,
    'persistentvolumeclaims "c" is forbidden: only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize',
  );
  await http.merge(defaultClass, { allowVolumeExpansion: true });
  t.equal((await grow()).code, 200);
});

t.test('limits of pods, of claims and of the ratio between limit and request', async (t) => {
  const limits = [
    { type: 'Pod', max: { cpu: '1' } },
    { type: 'Container', maxLimitRequestRatio: { memory: '2' } },
    { type: 'PersistentVolumeClaim', min: { storage: '1Gi' }, max: { storage: '2Gi' } },
  ];
  await http.post('/api/v1/namespaces', { metadata: { name: 'limited' } });
  const base = '/api/v1/namespaces/limited';
  await http.post(`${base}/serviceaccounts`, { metadata: { name: 'default' } });
  t.equal((await http.post(`${base}/limitranges`, { metadata: { name: 'l' }, spec: { limits } })).code, 201);
  const resources = (cpu: string, memory: string) => ({
    limits: { cpu, memory },
    requests: { cpu: '100m', memory: '64Mi' },
  });
  const twoContainerPod = (...all: object[]) => ({
    metadata: { name: 'p' },
    spec: { containers: all.map((resources, index) => ({ name: `c${index}`, image: 'i', resources })) },
  });
  t.equal(
    await refusalOf(`${base}/pods`, twoContainerPod(resources('600m', '64Mi'), resources('600m', '64Mi'))),
    'pods "p" is forbidden: maximum cpu usage per Pod is 1, but limit is 1200m',
  );
  t.equal(
    await refusalOf(`${base}/pods`, twoContainerPod(resources('500m', '256Mi'), resources('500m', '64Mi'))),
    'pods "p" is forbidden: memory max limit to request ratio per Container is 2, but provided ratio is 4.000000',
  );
  const claimOf = (size: string) => claim('c', { size }, { namespace: 'limited' });
  t.equal(
    await refusalOf(`${base}/persistentvolumeclaims`, claimOf('500Mi')),
    'persistentvolumeclaims "c" is forbidden: minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 500Mi',
  );
  t.equal(
    await refusalOf(`${base}/persistentvolumeclaims`, claimOf('3Gi')),
    'persistentvolumeclaims "c" is forbidden: maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi',
  );
});

t.test('certificates: who approves, who signs, and no way to become an administrator', async (t) => {
  const path = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
  const client = 'kubernetes.io/kube-apiserver-client';
  const request = async (name: string, organizations: readonly string[] = []) => ({
    metadata: { name },
    spec: {
      request: Buffer.from((await createSigningRequest('dev', organizations)).csr).toString('base64'),
      signerName: client,
      usages: ['client auth'],
    },
  });
  const masters = await http.post(path, await request('root', ['system:masters']));
  t.equal(
    masters.body.message,
    `certificatesigningrequests.certificates.k8s.io "root" is forbidden: use of ${client} signer with system:masters group is not allowed`,
  );
  t.equal((await http.post(path, await request('dev'))).code, 201);

  const rule = (resources: string[], verbs: string[]) => ({ apiGroups: ['certificates.k8s.io'], resources, verbs });
  const rules = [
    rule(['certificatesigningrequests/approval', 'certificatesigningrequests/status'], ['update', 'patch']),
  ];
  await grantRole(http, 'half', rules, 'half');
  const half = connectAs('half');
  const conditions = [{ type: 'Approved', status: 'True', reason: 'Test', message: 'by a test' }];
  const approve = (as: TestingHttp) => as.merge(`${path}/dev/approval`, { status: { conditions } });
  t.equal(
    (await approve(half)).body.message,
    `certificatesigningrequests.certificates.k8s.io "dev" is forbidden: user not permitted to approve requests with signerName "${client}"`,
  );
  t.equal((await approve(http)).code, 200);
  const certificate = Buffer.from(server.admin.cert).toString('base64');
  t.equal(
    (await half.merge(`${path}/dev/status`, { status: { certificate } })).body.message,
    `certificatesigningrequests.certificates.k8s.io "dev" is forbidden: user not permitted to sign requests with signerName "${client}"`,
  );
});

t.test('a StatefulSet mounts what its claim templates make', async (t) => {
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claim('data').spec }];
  const set = (name: string) =>
    workload('db', { volumeClaimTemplates }, { container: { volumeMounts: [{ name, mountPath: '/data' }] } });
  const path = '/apis/apps/v1/namespaces/default/statefulsets';
  t.equal(
    await refusalOf(path, set('other')),
    'StatefulSet.apps "db" is invalid: spec.template.spec.containers[0].volumeMounts[0].name: Not found: "other"',
  );
  t.equal((await http.post(path, set('data'))).code, 201);
});

t.test('a kubelet gets tokens for the pods of its own node alone', async (t) => {
  const bind = async (name: string, nodeName: string): Promise<string> => {
    await http.post(pods, { metadata: { name }, spec: { nodeName, containers } });
    return (await http.get(`${pods}/${name}`)).body.metadata.uid;
  };
  const own = await bind('own', 'n1');
  const other = await bind('other', 'n2');
  const token = async (boundObjectRef?: object, audiences: string[] = []) => {
    const path = '/api/v1/namespaces/default/serviceaccounts/default/token';
    const { code, body } = await kubelet.post(path, { spec: { boundObjectRef, audiences } });
    return code === 201 ? 'a token' : String(body.message).replace(/^.* is forbidden: /, '');
  };
  const podReference = (name: string, uid?: string) => ({ apiVersion: 'v1', kind: 'Pod', name, uid });
  t.equal(await token(), 'node requested token not bound to a pod');
  t.equal(await token(podReference('own')), 'node requested token with a pod binding without a uid');
  t.equal(
    await token(podReference('other', other)),
    'node requested token bound to a pod scheduled on a different node',
  );
  t.equal(await token(podReference('own', own)), 'a token');
  t.equal(
    await token(podReference('own', own), ['vault']),
    'system:node:n1 is not authorized to request tokens for audience "vault"',
  );

  const rules = [{ apiGroups: [''], resources: ['vault'], verbs: ['request-serviceaccounts-token-audience'] }];
  await grantRole(http, 'vault', rules, { kind: 'Group', name: 'system:nodes' });
  t.equal(await token(podReference('own', own), ['vault']), 'a token', 'the administrator lets it');

  const driver = { attachRequired: false, tokenRequests: [{ audience: 'disks' }] };
  await http.post('/apis/storage.k8s.io/v1/csidrivers', { metadata: { name: 'disks.example.com' }, spec: driver });
  t.equal(
    await token(podReference('own', own), ['disks']),
    'system:node:n1 is not authorized to request tokens for audience "disks"',
  );
  const volumes = [{ name: 'disk', csi: { driver: 'disks.example.com' } }];
  await http.post(pods, { metadata: { name: 'disk' }, spec: { nodeName: 'n1', containers, volumes } });
  const { uid } = (await http.get(`${pods}/disk`)).body.metadata;
  t.equal(await token(podReference('disk', uid), ['disks']), 'a token');
});

t.test('a kubelet speaks for its own node alone', async (t) => {
  const csiNodes = '/apis/storage.k8s.io/v1/csinodes';
  const csiNode = (name: string) => ({ metadata: { name }, spec: { drivers: [] } });
  t.equal((await kubelet.post(csiNodes, csiNode('n1'))).code, 201);
  t.equal(
    (await kubelet.post(csiNodes, csiNode('n2'))).body.message,
    'csinodes.storage.k8s.io "n2" is forbidden: can only access CSINode with the same name as the requesting node',
  );
  const slices = '/apis/resource.k8s.io/v1/resourceslices';
  const slice = (nodeName: string) => ({
    metadata: { name: `${nodeName}-gpu` },
    spec: { driver: 'gpu.example.com', nodeName, pool: { name: nodeName, generation: 1, resourceSliceCount: 1 } },
  });
  t.equal((await kubelet.post(slices, slice('n1'))).code, 201);
  t.match(
    (await kubelet.post(slices, slice('n2'))).body.message,
    /can only create ResourceSlice with the same NodeName/,
  );
});

t.test('a resize beyond all that the node has is refused', async (t) => {
  await http.post('/api/v1/nodes', {
    metadata: { name: 'small' },
    status: { allocatable: { cpu: '2', memory: '1Gi' } },
  });
  const spec = { nodeName: 'small', containers: [{ ...containers[0], resources: { requests: { cpu: '1' } } }] };
  const { body } = await http.post(pods, { metadata: { name: 'growing' }, spec });
  const resize = (cpu) => {
    body.spec.containers[0].resources.requests.cpu = cpu;
    return http.put(`${pods}/growing/resize`, body);
  };
  t.match((await resize('2001m')).body, {
    code: 403,
    message: "node didn't have enough allocatable resources: cpu, requested: 2001, allocatable: 2000",
    details: { causes: [{ reason: 'NodeCapacity' }] },
  });
  t.equal((await resize('2')).code, 200);
});

t.test("a resize is refused until the pod's node declares the feature that it needs", async (t) => {
  await http.post('/api/v1/nodes', { metadata: { name: 'modest' } });
  const volumes = [{ name: 'v', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } }];
  const { body } = await http.post(pods, {
    metadata: { name: 'cache' },
    spec: { nodeName: 'modest', containers, volumes },
  });
  body.spec.volumes[0].emptyDir.sizeLimit = '2Mi';
  const feature = 'InPlacePodVerticalScalingMemoryBackedVolumes';
  t.match((await http.put(`${pods}/cache/resize`, body)).body, {
    code: 403,
    message: `pod update requires features ${feature} which are not available on node "modest"`,
  });
  await http.merge('/api/v1/nodes/modest/status', { status: { declaredFeatures: [feature] } });
  t.equal((await http.put(`${pods}/cache/resize`, body)).body.spec.volumes[0].emptyDir.sizeLimit, '2Mi');
});
