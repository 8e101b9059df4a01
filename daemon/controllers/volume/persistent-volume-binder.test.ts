import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { claimVolumes, ephemeralVolume } from '../../apimachinery/testing/storage-objects.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
  volumeattributesclasses,
} from '../../apimachinery/types/resources.ts';
import { selectedNode } from '../../apimachinery/volume-match.ts';
import {
  enforceSizeAnnotation,
  enforcesSize,
  grownAnnotation,
  growRequestAnnotation,
} from '../../volumes/directories/rules/size.ts';
import {
  directoryRemoved,
  generationAnnotation,
  hasDeleteRequest,
  localPathFinalizer,
  localPathObject,
  localPathRootAnnotation,
  makeRequestOf,
  volumesToDeleteAnnotation,
} from '../../volumes/directories/rules/volume.ts';
import { operationOf } from '../../volumes/operations/rules/operation.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const controllers = [
  'persistentvolume-binder-controller',
  'persistentvolumeclaim-protection-controller',
  'persistentvolume-protection-controller',
  'volumeattributesclass-protection-controller',
  'ephemeral-volume-controller',
];

const data = { namespace: 'default', name: 'data' };

const volume = (name: string, storage: string, spec: Partial<PersistentVolume['spec']> = {}): PersistentVolume => ({
  metadata: { name },
  spec: { capacity: { storage }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/x' }, ...spec },
});
const claim = (
  name: string,
  storage: string,
  spec: Partial<PersistentVolumeClaim['spec']> = {},
): PersistentVolumeClaim => ({
  metadata: { name, namespace: 'default' },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } }, storageClassName: '', ...spec },
});

/** A claim of the class `local`, whose pod has the node n. */
const placed = (name: string, spec: object = {}, namespace = 'default'): PersistentVolumeClaim => ({
  metadata: { name: name.toLowerCase(), namespace, annotations: { [selectedNode]: 'n' } },
  spec: claim(name, '1Gi', { storageClassName: 'local', ...spec }).spec,
});

async function started(seed: (cluster: TestCluster) => void): Promise<TestCluster> {
  const cluster = new TestCluster({ controllers });
  seed(cluster);
  await cluster.start();
  await cluster.advance(3);
  return cluster;
}

t.test('binds the smallest volume that fits, in both directions', async (t) => {
  await using cluster = await started(({ client }) => {
    client.seed(persistentvolumes, volume('small', '1Gi'), volume('large', '9Gi'), volume('fits', '5Gi'));
    client.seed(persistentvolumeclaims, claim('data', '2Gi'));
  });
  t.match(await cluster.get(persistentvolumeclaims, 'default/data'), {
    metadata: {
      annotations: { 'pv.kubernetes.io/bind-completed': 'yes', 'pv.kubernetes.io/bound-by-controller': 'yes' },
      finalizers: ['kubernetes.io/pvc-protection'],
    },
    spec: { volumeName: 'fits' },
    status: { phase: 'Bound', capacity: { storage: '5Gi' }, accessModes: ['ReadWriteOnce'] },
  });
  t.match(await cluster.get(persistentvolumes, 'fits'), {
    spec: { claimRef: { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data' } },
    status: { phase: 'Bound' },
  });
  t.equal((await cluster.get(persistentvolumes, 'small')).status?.phase, 'Available');
  await cluster.client.delete(persistentvolumeclaims, data);
  await cluster.advance(3);
  t.equal((await cluster.get(persistentvolumes, 'fits')).status?.phase, 'Released');
});

t.test('a reserved volume goes to nobody else; a claim without a match waits and says why', async (t) => {
  await using cluster = await started(({ client }) => {
    client.seed(persistentvolumes, volume('kept', '5Gi', { claimRef: { namespace: 'default', name: 'chosen' } }));
    client.seed(persistentvolumeclaims, claim('other', '1Gi'), claim('chosen', '1Gi'));
  });
  t.equal((await cluster.get(persistentvolumeclaims, 'default/chosen')).spec.volumeName, 'kept');
  t.equal((await cluster.get(persistentvolumeclaims, 'default/other')).status?.phase, 'Pending');
  t.ok(
    (await cluster.eventTexts()).includes(
      'FailedBinding no persistent volumes available for this claim and no storage class is set',
    ),
  );
  cluster.client.seed(persistentvolumes, volume('late', '1Gi'));
  await cluster.advance(3);
  t.equal((await cluster.get(persistentvolumeclaims, 'default/other')).spec.volumeName, 'late');
});

t.test('local-path waits for the node, makes the volume, and takes it back', async (t) => {
  await using cluster = await started(({ client }) => {
    client.seed(storageclasses, {
      metadata: { name: 'local-path' },
      provisioner: 'balsa.io/local-path',
      reclaimPolicy: 'Delete',
      volumeBindingMode: 'WaitForFirstConsumer',
    });
    client.seed(persistentvolumeclaims, claim('data', '1Gi', { storageClassName: 'local-path' }));
  });
  t.equal((await cluster.get(persistentvolumeclaims, 'default/data')).status?.phase, 'Pending');
  t.same(await cluster.eventTexts(), ['WaitForFirstConsumer waiting for first consumer to be created before binding']);
  await cluster.patch(persistentvolumeclaims, data, { metadata: { annotations: { [selectedNode]: 'node-1' } } });
  await cluster.advance(3);
  const bound = await cluster.get(persistentvolumeclaims, 'default/data');
  const name = `pvc-${bound.metadata.uid}`;
  t.match(bound, { spec: { volumeName: name }, status: { phase: 'Bound' } });
  t.match(bound.metadata.annotations, { 'volume.kubernetes.io/storage-provisioner': 'balsa.io/local-path' });
  t.match((await cluster.get(persistentvolumes, name)).spec, {
    hostPath: { path: new RegExp(`${name}_default_data$`), type: 'DirectoryOrCreate' },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ values: ['node-1'] }] }] } },
  });
  await cluster.client.delete(persistentvolumeclaims, data);
  await cluster.advance(3);
  t.ok(hasDeleteRequest(await cluster.get(persistentvolumes, name)), 'the node is ordered to remove the directory');
  const status = { reason: directoryRemoved };
  await cluster.patchStatus(persistentvolumes, { name }, status);
  await cluster.advance(3);
  t.same(await cluster.names(persistentvolumes), []);
});

/** A Bound volume as the first release made it: without the finalizer. */
async function withOldVolume(): Promise<TestCluster> {
  return started(({ client }) => {
    client.seed(nodes, { metadata: { name: 'n' }, spec: {} });
    client.seed(persistentvolumeclaims, claim('data', '1Gi', { volumeName: 'pvc-1' }));
    const spec = { ...volume('', '1Gi').spec, persistentVolumeReclaimPolicy: 'Delete' };
    const made = localPathObject({ volume: 'pvc-1', node: 'n', path: '/v/pvc-1_default_data' }, spec);
    client.seed(persistentvolumes, {
      ...made,
      metadata: { name: 'pvc-1', annotations: { ...made.metadata.annotations } },
    });
  });
}
const deleteClaim = ({ client }: TestCluster) => client.delete(persistentvolumeclaims, data);

t.test(
  'a local-path volume that is deleted before its claim waits for its node, until it is set to Retain',
  async (t) => {
    await using cluster = await withOldVolume();
    const { metadata } = await cluster.get(persistentvolumes, 'pvc-1');
    t.ok(metadata.finalizers?.includes(localPathFinalizer));
    await cluster.client.delete(persistentvolumes, { name: 'pvc-1' });
    await deleteClaim(cluster);
    await cluster.advance(600);
    const told = async () => (await cluster.get(nodes, 'n')).metadata.annotations?.[volumesToDeleteAnnotation];
    t.equal(await told(), 'pvc-1');
    t.ok(hasDeleteRequest(await cluster.get(persistentvolumes, 'pvc-1')));
    const spec = { persistentVolumeReclaimPolicy: 'Retain' };
    await cluster.patch(persistentvolumes, { name: 'pvc-1' }, { spec });
    await cluster.advance(3);
    t.same(await cluster.names(persistentvolumes), []);
    t.equal(await told(), undefined);
  },
);

t.test('an order outlasts a Node that is briefly absent, but not one that is gone', async (t) => {
  await using cluster = await withOldVolume();
  await cluster.client.delete(nodes, { name: 'n' });
  await deleteClaim(cluster);
  await cluster.advance(60);
  t.ok(hasDeleteRequest(await cluster.get(persistentvolumes, 'pvc-1')));
  await cluster.advance(120);
  t.same(await cluster.names(persistentvolumes), []);
  t.match((await cluster.eventTexts()).join(), 'node n is gone: the directory /v/pvc-1_default_data stays');
});

t.test('no order is given for a directory that another volume uses', async (t) => {
  await using cluster = await withOldVolume();
  await cluster.client.create(
    persistentvolumes,
    volume('rescue', '1Gi', { hostPath: { path: '/v/pvc-1_default_data' } }),
  );
  await deleteClaim(cluster);
  await cluster.advance(60);
  t.notOk(hasDeleteRequest(await cluster.get(persistentvolumes, 'pvc-1')));
});

t.test('a claim in use outlives its deletion; a bound volume too; a lost volume shows', async (t) => {
  await using cluster = await started(({ client }) => {
    client.seed(persistentvolumes, volume('v', '1Gi'));
    client.seed(persistentvolumeclaims, claim('data', '1Gi'));
    client.seed(pods, pod('user', { nodeName: 'n', volumes: claimVolumes('data') }));
  });
  await cluster.client.delete(persistentvolumeclaims, data);
  await cluster.client.delete(persistentvolumes, { name: 'v' });
  await cluster.advance(3);
  t.same(
    [...(await cluster.names(persistentvolumeclaims)), ...(await cluster.names(persistentvolumes))],
    ['default/data', 'v'],
  );
  await cluster.client.delete(pods, { namespace: 'default', name: 'user' }, { gracePeriodSeconds: 0 });
  await cluster.advance(5);
  t.same([...(await cluster.names(persistentvolumeclaims)), ...(await cluster.names(persistentvolumes))], []);

  await using lost = await started(({ client }) => {
    const bound = claim('data', '1Gi', { volumeName: 'gone' });
    client.seed(persistentvolumeclaims, {
      ...bound,
      metadata: { ...bound.metadata, annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } },
    });
  });
  t.equal((await lost.get(persistentvolumeclaims, 'default/data')).status?.phase, 'Lost');
  t.same(await lost.eventTexts(), ['ClaimLost Bound claim has lost its PersistentVolume. Data on the volume is lost!']);
});

t.test('an ephemeral volume gets a claim that the pod owns', async (t) => {
  await using cluster = await started(({ client }) => {
    client.seed(pods, pod('p', { volumes: [ephemeralVolume('scratch', { labels: { a: 'b' } })] }));
  });
  t.match((await cluster.get(persistentvolumeclaims, 'default/p-scratch')).metadata, {
    labels: { a: 'b' },
    ownerReferences: [{ kind: 'Pod', name: 'p', controller: true }],
  });
});

t.test('a claim that asks for more is told who sees to it', async (t) => {
  await using cluster = new TestCluster({ controllers: ['persistentvolume-expander-controller'] });
  const bound = { phase: 'Bound', capacity: { storage: '1Gi' } };
  cluster.client.seed(persistentvolumeclaims, { ...claim('data', '1Gi'), status: bound });
  await cluster.start();
  const larger = { spec: { resources: { requests: { storage: '2Gi' } } } };
  await cluster.patch(persistentvolumeclaims, data, larger);
  await cluster.advance(1);
  t.same(await cluster.eventTexts(), ['ExternalExpanding waiting for an external controller to expand this PVC']);
});

t.test('a deleted class of attributes stays until its last claim and volume are gone', async (t) => {
  await using cluster = await started(({ client }) => {
    client.seed(volumeattributesclasses, { metadata: { name: 'fast' }, driverName: 'disk', parameters: { iops: '9' } });
    client.seed(persistentvolumes, volume('small', '1Gi', { volumeAttributesClassName: 'fast' }));
    client.seed(persistentvolumeclaims, claim('data', '2Gi', { volumeAttributesClassName: 'fast' }));
  });
  await cluster.client.delete(volumeattributesclasses, { name: 'fast' });
  await cluster.client.delete(persistentvolumeclaims, data);
  await cluster.advance(3);
  t.same((await cluster.get(volumeattributesclasses, 'fast')).metadata.finalizers, ['kubernetes.io/vac-protection']);
  await cluster.client.delete(persistentvolumes, { name: 'small' });
  await cluster.advance(3);
  await t.rejects(cluster.get(volumeattributesclasses, 'fast'), /not found/);
});

t.test('a claim gets only a volume with its mode, labels and attributes class, even one that it names', async (t) => {
  const gold = { volumeAttributesClassName: 'gold' };
  await using cluster = await started(({ client }) => {
    client.seed(
      persistentvolumes,
      volume('plain', '1Gi'),
      volume('gold', '2Gi', gold),
      volume('raw', '3Gi', { volumeMode: 'Block' }),
      { ...volume('labelled', '4Gi'), metadata: { name: 'labelled', labels: { disk: 'ssd' } } },
    );
    client.seed(
      persistentvolumeclaims,
      claim('gold', '1Gi', gold),
      claim('raw', '1Gi', { volumeMode: 'Block' }),
      claim('labelled', '1Gi', { selector: { matchLabels: { disk: 'ssd' } } }),
      claim('large', '5Gi', { volumeName: 'plain' }),
      claim('shared', '1Gi', { volumeName: 'plain', accessModes: ['ReadWriteMany'] }),
    );
  });
  const get = (name: string) => cluster.get(persistentvolumeclaims, `default/${name}`);
  for (const name of ['gold', 'raw', 'labelled']) t.equal((await get(name)).spec.volumeName, name);
  t.equal((await get('gold')).status?.currentVolumeAttributesClassName, 'gold');
  t.match((await cluster.get(persistentvolumes, 'plain')).status, {
    phase: 'Available',
    lastPhaseTransitionTime: /Z$/,
  });
  t.same((await cluster.eventTexts()).sort(), [
    'VolumeMismatch Cannot bind to requested volume "plain": incompatible accessMode',
    'VolumeMismatch Cannot bind to requested volume "plain": requested PV is too small',
  ]);
});

t.test('local-path gives no empty directory to a claim that asks for something else', async (t) => {
  const source = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 'backup' };
  const wishes = {
    dataSource: source,
    dataSourceRef: source,
    selector: {},
    volumeAttributesClassName: 'gold',
    volumeMode: 'Block',
  };
  await using cluster = await started(({ client }) => {
    client.seed(storageclasses, {
      metadata: { name: 'local' },
      provisioner: 'balsa.io/local-path',
      parameters: { path: '/disk' },
      mountOptions: ['noexec'],
    });
    const mistyped = { metadata: { name: 'typo' }, provisioner: 'balsa.io/local-path', parameters: { replica: '2' } };
    client.seed(storageclasses, mistyped);
    const trimmed = { provisioner: 'balsa.io/local-path', mountOptions: ['nodev,discard'] };
    client.seed(storageclasses, { metadata: { name: 'trimmed' }, ...trimmed });
    client.seed(persistentvolumeclaims, placed('trimmed', { storageClassName: 'trimmed' }));
    client.seed(persistentvolumeclaims, placed('typo', { storageClassName: 'typo' }));
    for (const [name, value] of Object.entries(wishes))
      client.seed(persistentvolumeclaims, placed(name, { [name]: value }));
    client.seed(persistentvolumeclaims, placed('plain', {}));
  });
  const texts = (await cluster.eventTexts()).join('\n');
  for (const name of Object.keys(wishes)) t.match(texts, new RegExp(`ProvisioningFailed .* does not support ${name}:`));
  t.match(texts, /ProvisioningFailed .* the class has replica: delete the class/);
  t.match(texts, /ProvisioningFailed .*the mount options discard cannot be set/);
  const [made, ...others] = await cluster.all(persistentvolumes);
  t.match(made?.spec, {
    claimRef: { name: 'plain' },
    hostPath: { path: /^\/disk\/balsa-claims\/pvc-/ },
    mountOptions: ['noexec'],
  });
  t.same(others, []);
});

t.test("a clone waits for its original, and never gets another namespace's volume", async (t) => {
  const cloneOf = (name: string) => ({ dataSource: { kind: 'PersistentVolumeClaim', name } });
  await using cluster = await started(({ client }) => {
    client.seed(storageclasses, { metadata: { name: 'local' }, provisioner: 'balsa.io/local-path' });
    client.seed(persistentvolumeclaims, placed('copy', cloneOf('original')));
  });
  t.match((await cluster.eventTexts()).join(), /the claim original to clone does not exist/);
  await cluster.client.create(persistentvolumeclaims, placed('original'));
  await cluster.settle();
  const { volumeName } = (await cluster.get(persistentvolumeclaims, 'default/original')).spec;
  await cluster.client.create(persistentvolumeclaims, placed('bait', { volumeName }, 'other'));
  await cluster.client.create(persistentvolumeclaims, placed('stolen', cloneOf('bait'), 'other'));
  await cluster.settle();
  const clones = (await cluster.all(persistentvolumes)).filter(operationOf);
  t.same(
    clones.map((volume) => [volume.spec.claimRef.name, operationOf(volume).source.volume]),
    [['copy', volumeName]],
  );
});

t.test('a local-path volume from saved YAML keeps its files, and binds to its claim from saved YAML', async (t) => {
  const claimRef = { namespace: 'default', name: 'data', uid: 'of-the-old-cluster' };
  const saved = localPathObject(
    { volume: 'pvc-1', node: 'n', path: '/disk/pvc-1_default_data' },
    { ...volume('', '1Gi').spec, persistentVolumeReclaimPolicy: 'Delete', claimRef },
  );
  saved.metadata.annotations[generationAnnotation] = '1';
  await using cluster = await started(({ client }) => {
    client.seed(nodes, { metadata: { name: 'n' } });
    client.seed(persistentvolumes, saved);
  });
  const get = () => cluster.get(persistentvolumes, 'pvc-1');
  t.equal((await get()).status.phase, 'Available');
  const savedClaim = claim('data', '1Gi', { volumeName: 'pvc-1' });
  savedClaim.metadata.annotations = { 'pv.kubernetes.io/bind-completed': 'yes' };
  await cluster.client.create(persistentvolumeclaims, savedClaim);
  await cluster.settle();
  t.equal((await cluster.get(persistentvolumeclaims, 'default/data')).status.phase, 'Bound');
  await cluster.client.delete(persistentvolumeclaims, data);
  await cluster.advance(3);
  t.ok(hasDeleteRequest(await get()), "the new claim's deletion is an order");
});

t.test('a released volume that nothing will empty or delete says so', async (t) => {
  const claimRef = { namespace: 'default', name: 'gone', uid: 'u' };
  await using cluster = await started(({ client }) => {
    for (const policy of ['Retain', 'Recycle', 'Delete'])
      client.seed(persistentvolumes, volume(policy, '1Gi', { claimRef, persistentVolumeReclaimPolicy: policy }));
  });
  t.match((await cluster.eventTexts()).sort(), [/^VolumeFailedDelete no provisioner/, /^VolumeFailedRecycle/]);
  t.same(
    (await cluster.all(persistentvolumes)).map(({ status }) => status?.phase),
    ['Failed', 'Failed', 'Released'],
  );
});

t.test('a local-path volume has the type that is asked for, in the directory that its node names', async (t) => {
  const annotationsOf = {
    plain: { [selectedNode]: 'new' },
    chosen: { [selectedNode]: 'new', volumeType: 'hostPath' },
    rootless: { [selectedNode]: 'bare' },
    wrong: { [selectedNode]: 'new', volumeType: 'tape' },
  };
  const cluster = await started(({ client }) => {
    client.seed(
      nodes,
      { metadata: { name: 'bare' } },
      { metadata: { name: 'new', annotations: { [localPathRootAnnotation]: '/own' } } },
    );
    client.seed(storageclasses, {
      metadata: { name: 'c', annotations: { defaultVolumeType: 'local' } },
      provisioner: 'balsa.io/local-path',
    });
    for (const [name, annotations] of Object.entries(annotationsOf))
      client.seed(persistentvolumeclaims, {
        ...claim(name, '1Gi', { storageClassName: 'c' }),
        metadata: { name, namespace: 'default', annotations },
      });
  });
  const { items } = await cluster.client.list(persistentvolumes);
  const types = items.map(({ spec }) => `${spec.claimRef.name} ${['local', 'hostPath'].filter((type) => spec[type])}`);
  t.same(types.sort(), ['chosen hostPath', 'plain local', 'rootless local']);
  const orders = items.map((volume) => `${volume.spec.claimRef.name} ${makeRequestOf(volume)}`);
  t.same(orders.sort(), ['chosen 1', 'plain 1', 'rootless 1']);
  const roots = items.map(({ spec }) => (spec.local ?? spec.hostPath).path.split('/pvc-')[0]);
  t.same(roots.sort(), ['/own', '/own', '/var/lib/balsa/local-path']);
  const events = (await cluster.eventTexts()).join('\n');
  t.match(events, /ProvisioningFailed .*must be "local" or "hostPath"/);
});

t.test('a local-path claim grows at once, or after its node has if the size is enforced', async (t) => {
  const cluster = new TestCluster({ controllers: ['persistentvolume-expander-controller'] });
  for (const name of ['plain', 'sized']) {
    const spec = { capacity: { storage: '1Gi' }, claimRef: { namespace: 'default', name } };
    const volume = localPathObject({ volume: name, node: 'n', path: `/${name}_default_a` }, spec);
    volume.metadata.annotations[enforceSizeAnnotation] = String(name === 'sized');
    cluster.client.seed(persistentvolumes, volume);
    cluster.client.seed(persistentvolumeclaims, {
      ...claim(name, '2Gi', { volumeName: name }),
      status: { phase: 'Bound', capacity: { storage: '1Gi' } },
    });
  }
  const stateOf = async (name: string) => {
    await cluster.advance(3);
    const { metadata, spec } = await cluster.client.get(persistentvolumes, { name });
    const { status } = await cluster.client.get(persistentvolumeclaims, { namespace: 'default', name });
    const conditions = status.conditions?.map(({ type }) => type) ?? [];
    return [metadata.annotations[growRequestAnnotation], spec.capacity.storage, status.capacity.storage, ...conditions];
  };
  const report = (patch: object) =>
    cluster.client.patch(persistentvolumes, { name: 'sized' }, patch, { type: 'merge', subresource: 'status' });
  await cluster.start();
  t.same(await stateOf('plain'), [undefined, '2Gi', '2Gi']);
  const updates = cluster.client.actions.filter(({ verb, key }) => verb === 'update' && key.endsWith('plain'));
  t.same(
    updates.slice(0, 2).map(({ resource }) => resource),
    ['persistentvolumeclaims', 'persistentvolumes'],
    'the claim shows the resize before its volume grows',
  );
  t.same(await stateOf('sized'), ['2Gi', '1Gi', '1Gi', 'Resizing']);
  await report({ status: { reason: 'SizeNotApplied', message: 'not enough free space' } });
  t.same(await stateOf('sized'), ['2Gi', '1Gi', '1Gi', 'Resizing', 'NodeResizeError']);
  t.match((await cluster.client.get(persistentvolumeclaims, { namespace: 'default', name: 'sized' })).status, {
    allocatedResources: { storage: '2Gi' },
    conditions: [{ status: 'True', lastTransitionTime: /T/ }, { message: 'not enough' }],
  });
  const less = { spec: { resources: { requests: { storage: '1500Mi' } } } };
  await cluster.patch(persistentvolumeclaims, { namespace: 'default', name: 'sized' }, less);
  t.same(await stateOf('sized'), ['1500Mi', '1Gi', '1Gi', 'Resizing', 'NodeResizeError']);
  await report({ metadata: { annotations: { [grownAnnotation]: '1500Mi' } }, status: { reason: null, message: null } });
  t.same(await stateOf('sized'), [undefined, '1500Mi', '1500Mi']);
  const events = (await cluster.eventTexts()).join('\n');
  for (const text of [
    'VolumeResizeSuccessful',
    'Resizing',
    'VolumeResizeFailed not enough',
    'FileSystemResizeSuccessful',
  ])
    t.match(events, text);
});

t.test('enforceSize is recorded on the volume, and a bad value is refused', async (t) => {
  const cluster = new TestCluster({ controllers: ['persistentvolume-binder-controller'] });
  cluster.client.seed(nodes, { metadata: { name: 'n' } });
  for (const enforceSize of ['true', 'false', 'yes']) {
    const name = `is-${enforceSize}`;
    cluster.client.seed(storageclasses, {
      metadata: { name },
      provisioner: 'balsa.io/local-path',
      volumeBindingMode: 'WaitForFirstConsumer',
      parameters: { enforceSize },
    });
    cluster.client.seed(persistentvolumeclaims, placed(name, { storageClassName: name }));
  }
  await cluster.start();
  await cluster.advance(3);
  const { items } = await cluster.client.list(persistentvolumes);
  t.same(items.map((one) => `${one.spec.claimRef.name} ${enforcesSize(one)}`).sort(), [
    'is-false false',
    'is-true true',
  ]);
  const events = (await cluster.eventTexts()).join('\n');
  t.match(events, /ProvisioningFailed .*"true" or "false", not "yes"/);
  t.notMatch(events, /FieldIgnored/);
});

t.test('a local-path volume that is deleted before it is bound goes', async (t) => {
  const claimRef = { namespace: 'default', name: 'data', uid: 'u' };
  const made = localPathObject(
    { volume: 'pvc-u', node: 'n1', path: '/v/pvc-u_default_data' },
    { ...volume('', '1Gi').spec, persistentVolumeReclaimPolicy: 'Delete', claimRef },
  );
  made.metadata.deletionTimestamp = '2026-01-01T00:00:00Z';
  await using cluster = await started(({ client }) => {
    client.seed(persistentvolumeclaims, { ...claim('data', '1Gi'), metadata: claimRef });
    client.seed(persistentvolumes, { ...made, status: { phase: 'Pending' } });
  });
  t.same(await cluster.names(persistentvolumes), []);
});
