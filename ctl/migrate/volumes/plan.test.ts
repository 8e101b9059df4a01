import t from 'tap';
import { localPathOf } from '../../../daemon/volumes/directories/rules/volume.ts';
import { blockingOperationOf } from '../../../daemon/volumes/operations/rules/operation.ts';
import { withoutRememberedOperation } from '../../../daemon/volumes/operations/rules/remembered-operations.ts';
import { listingControl } from '../../client/testing/listing-control.ts';
import { exportOf, object } from '../testing/old-cluster.ts';
import { planVolumes } from './plan.ts';

const hostname = 'kubernetes.io/hostname';
const selectedNode = 'volume.kubernetes.io/selected-node';
const dataDir = '/old-k3s';

const oldNode = (name) =>
  object('v1', 'Node', name, {
    metadata: {
      labels: { [hostname]: `${name}.lan` },
      annotations: { 'k3s.io/node-args': JSON.stringify(['server', '--data-dir', dataDir]) },
    },
  });
const newNode = (name, root = '/new') =>
  object('v1', 'Node', name, {
    metadata: { annotations: { 'balsa.io/volume-jobs': '1', 'balsa.io/local-path-root': root } },
  });

const affinity = (kind, key, value) => ({
  required: { nodeSelectorTerms: [{ [kind]: [{ key, operator: 'In', values: [value] }] }] },
});
const onHost = (name) => affinity('matchExpressions', hostname, `${name}.lan`);

function volume(name, spec = {}, { provisioner = 'rancher.io/local-path', phase = 'Bound' } = {}) {
  return object('v1', 'PersistentVolume', name, {
    metadata: {
      annotations: provisioner ? { 'pv.kubernetes.io/provisioned-by': provisioner } : {},
      finalizers: ['kubernetes.io/pv-protection', 'external-provisioner.volume.kubernetes.io/finalizer'],
    },
    spec: {
      claimRef: { namespace: 'shop', name: 'db' },
      persistentVolumeReclaimPolicy: 'Delete',
      storageClassName: 'local-path',
      nodeAffinity: onHost('a'),
      ...(!spec.hostPath && !spec.nfs && { local: { path: `${dataDir}/storage/${name}_shop_db` } }),
      ...spec,
    },
    status: { phase },
  });
}

function plan(objects, { nodes = [newNode('n')], stored = [], classes = [], ...flags } = {}) {
  const control = listingControl({ nodes, storageclasses: classes, persistentvolumes: stored });
  return planVolumes(exportOf(objects), control, flags);
}

t.test("a provisioner's volume waits on the only node for its files", async (t) => {
  const objects = [oldNode('a'), volume('pvc-1'), volume('pvc-2', { hostPath: { path: '/old-disk/shop/db/' } })];
  const { problems, warnings, volumes } = await plan(objects);
  t.same([problems, warnings], [[], []]);
  t.match(volumes.map(blockingOperationOf), [
    { target: { node: 'n', path: '/new/pvc-1_shop_db' }, oldDirectory: { path: `${dataDir}/storage/pvc-1_shop_db` } },
    { target: { node: 'n', path: '/new/pvc-2_shop_db' }, oldDirectory: { node: 'a', path: '/old-disk/shop/db' } },
  ]);
  t.match(
    [volumes[0].spec.local.path, volumes[1].spec.hostPath.path],
    [/^\/sys\//, /^\/sys\//],
    'no release can make it',
  );
  t.same(volumes[0].metadata.finalizers, ['kubernetes.io/pv-protection', 'balsa.io/local-path-directory']);
  t.same((await plan(objects)).volumes, volumes, 'a repeated plan is the same');
  const fields = { provisioner: 'balsa.io/local-path', parameters: { path: '/large' } };
  const classes = [object('storage.k8s.io/v1', 'StorageClass', 'local-path', fields)];
  t.equal(
    blockingOperationOf((await plan(objects, { classes })).volumes[0]).target.path,
    '/large/balsa-claims/pvc-1_shop_db',
  );
  const filled = withoutRememberedOperation(volumes[0]);
  t.equal(localPathOf(filled).path, '/new/pvc-1_shop_db', 'a restored store finds the files if they had arrived');
  t.same((await plan(objects, { stored: [filled] })).volumes[0], filled, 'a stored volume is not ordered again');
});

t.test('several nodes need successors', async (t) => {
  const claim = (name, spec) =>
    object('v1', 'PersistentVolumeClaim', `shop/${name}`, { metadata: { annotations: { [selectedNode]: 'b' } }, spec });
  const objects = [
    ...['a', 'b'].map(oldNode),
    volume('pvc-1'),
    volume('pvc-2', { nodeAffinity: affinity('matchFields', 'metadata.name', 'b') }),
    volume('disk', { nodeAffinity: onHost('b'), local: { path: '/old-disk' } }, { provisioner: '' }),
    claim('bound', { volumeName: 'pvc-2' }),
    claim('unbound', {}),
  ];
  const nodes = [newNode('a'), newNode('n')];
  t.match((await plan(objects, { nodes })).problems, [/old node b has volumes.* --node b=<new node>/]);
  for (const pair of ['b', 'c=n', 'b=m'])
    await t.rejects(plan(objects, { nodes, node: pair }), { message: `--node ${pair}:` });
  const { problems, volumes, claims } = await plan(objects, { nodes, node: 'a=a,b=n' });
  t.same(problems, []);
  t.same(volumes[0].spec.nodeAffinity, affinity('matchExpressions', hostname, 'n'));
  t.match(volumes.slice(1).map(blockingOperationOf), [
    { target: { node: 'a' }, oldDirectory: { node: 'a', machine: ['a', 'a.lan'] } },
    { target: { node: 'n' }, oldDirectory: { node: 'b' } },
  ]);
  t.same(
    claims.map(({ metadata }) => metadata.annotations[selectedNode]),
    ['n', undefined],
  );
});

t.test('which volumes are copied', async (t) => {
  const byHand = { provisioner: '' };
  const share = { nodeAffinity: undefined, hostPath: { path: '/old-share/x', type: 'DirectoryOrCreate' } };
  const rows = [
    ['retained', volume('v', { persistentVolumeReclaimPolicy: 'Retain' }, { phase: 'Released' }), true, 'Retain'],
    [
      'of a node that has left',
      volume('v', { nodeAffinity: affinity('matchExpressions', hostname, 'n') }),
      true,
      'Delete',
    ],
    ["MicroK8s's", volume('v', { ...share }, { provisioner: 'microk8s.io/hostpath' }), true, 'Delete'],
    ['static, where the uninstaller deletes', volume('v', {}, byHand), true, 'Retain'],
    [
      'static, elsewhere',
      volume('v', { local: { path: '/old-disk' } }, byHand),
      false,
      'Delete',
      /use \/old-disk on the old node a in place/,
    ],
    [
      'a static file',
      volume('v', { hostPath: { path: `${dataDir}/f`, type: 'File' } }, byHand),
      false,
      'Delete',
      /uninstalling .* deletes/,
    ],
    ['on a shared file system', volume('v', share), false, 'Retain', /use \/old-share\/x in place/],
    ['being deleted', volume('v', {}, { phase: 'Released' }), false, 'Retain', /its claim was deleted/],
    ['NFS', volume('v', { nfs: { server: 's', path: '/' } }, byHand), false, 'Delete'],
  ];
  for (const [what, old, isCopied, policy, warning] of rows) {
    const { volumes, warnings } = await plan([oldNode('a'), old]);
    t.same(
      [blockingOperationOf(volumes[0]) !== undefined, volumes[0].spec.persistentVolumeReclaimPolicy],
      [isCopied, policy],
      what,
    );
    t.match(warnings.join('\n'), warning ?? /^$/, what);
  }
  const { volumes } = await plan([oldNode('a'), volume('v', share)]);
  t.equal(volumes[0].spec.hostPath.type, 'Directory', 'no pod starts without the share');
});

t.test('a copy is never in the old directory, or where the uninstaller deletes', async (t) => {
  const objects = [oldNode('a'), volume('pvc-1', { local: { path: '/old-disk/pvc-1_shop_db' } })];
  const { volumes } = await plan(objects, { volumeDir: '/old-disk/' });
  t.equal(blockingOperationOf(volumes[0]).target.path, '/old-disk/balsa-claims/pvc-1_shop_db');
  for (const root of [`${dataDir}/storage`, '/old-disk/pvc-1_shop_db'])
    t.match((await plan(objects, { nodes: [newNode('n', root)] })).problems, [
      /choose another place with --volume-dir/,
    ]);
  await t.rejects(plan(objects, { volumeDir: 'here' }), /absolute path/);
});
