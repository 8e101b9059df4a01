import t from 'tap';
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import type { Errors } from '../field-error.ts';
import { clausesOf, create, created, update } from '../testing/rules.ts';
import {
  validatePersistentVolumeClaimStatus,
  validatePersistentVolumeClaimUpdate,
} from './persistent-volume-claims.ts';

const zone = { matchExpressions: [{ key: 'zone', operator: 'In', values: ['a'] }] };
const volumeOf = (source: object) => ({
  spec: { accessModes: ['ReadWriteOnce'], capacity: { storage: '1Gi' }, ...source },
});
const volume = (more: object) => volumeOf({ hostPath: { path: '/data' }, ...more });
const affinity = (...nodeSelectorTerms: object[]) => ({ nodeAffinity: { required: { nodeSelectorTerms } } });

t.test('volumes', async (t) => {
  t.same(create('persistentvolumes', volume(affinity(zone))), []);
  t.same(create('persistentvolumes', volume({ nodeAffinity: {} })), [
    'spec.nodeAffinity.required: Required value: must specify required node constraints',
  ]);
  t.same(create('persistentvolumes', volume(affinity())), [
    'spec.nodeAffinity.required.nodeSelectorTerms: Required value: must have at least one node selector term',
  ]);
  t.same(create('persistentvolumes', volume(affinity({ matchExpressions: [{ key: 'zone', operator: 'In' }] }))), [
    "spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values: Required value: must be specified when `operator` is 'In' or 'NotIn'",
  ]);
  t.same(create('persistentvolumes', volume({ hostPath: { path: '/a/../b' } })), [
    `spec.hostPath.path: Invalid value: "/a/../b": must not contain '..'`,
  ]);
  t.same(create('persistentvolumes', volume({ volumeAttributesClassName: '' })), [
    'spec.volumeAttributesClassName: Required value: an empty string is disallowed',
    'spec.csi: Required value: has to be specified when using volumeAttributesClassName',
  ]);
});

t.test('volumes of other makers name what a node needs to find them', async (t) => {
  const withVolume = (source: object) => ({
    spec: { containers: [{ name: 'c', image: 'i' }], volumes: [{ name: 'v', ...source }] },
  });
  for (const [source, ...refusals] of [
    [
      { iscsi: { lun: 256 } },
      'targetPortal: Required value',
      'iqn: Required value',
      'lun: Invalid value: 256: must be between 0 and 255, inclusive',
    ],
    [{ rbd: {} }, 'monitors: Required value', 'image: Required value'],
    [{ awsElasticBlockStore: { partition: 1 } }, 'volumeID: Required value'],
    [{ fc: {} }, 'targetWWNs: Required value: must specify either targetWWNs or wwids, but not both'],
    [{ csi: { driver: 'A b' } }, /^driver: Invalid value: "A b": a lowercase RFC 1123 subdomain/],
    [{ vsphereVolume: { volumePath: 'x' } }],
  ] as [object, ...(string | RegExp)[]][]) {
    const kind = Object.keys(source)[0];
    const found = (at: string, clauses: string[]) => clauses.map((clause) => clause.replace(`${at}.${kind}.`, ''));
    t.match(found('spec.volumes[0]', create('pods', withVolume(source))), refusals);
    t.equal(create('pods', withVolume(source)).length, refusals.length);
    const volume = volumeOf('csi' in source ? { csi: { ...(source.csi as object), volumeHandle: 'h' } } : source);
    t.match(found('spec', create('persistentvolumes', volume)), refusals);
  }
  t.same(create('persistentvolumes', volume({ hostPath: { path: '/' }, persistentVolumeReclaimPolicy: 'Recycle' })), [
    "spec.persistentVolumeReclaimPolicy: Forbidden: may not be 'recycle' for a hostPath mount of '/'",
  ]);
});

t.test('a volume that changes', async (t) => {
  t.same(update('persistentvolumes', volume({}), volume(affinity(zone))), [], 'affinity may be added');
  t.same(update('persistentvolumes', volume(affinity(zone)), volume({})), [
    'nodeAffinity: Invalid value: null: field is immutable, except for updating from beta label to GA',
  ]);
  const csi = { driver: 'd.example.com', volumeHandle: 'v' };
  const [bare, expandable, classed] = [
    volumeOf({ csi }),
    volumeOf({ csi: { ...csi, controllerExpandSecretRef: { name: 's', namespace: 'n' } } }),
    volumeOf({ csi, volumeAttributesClassName: 'gold' }),
  ];
  t.same(update('persistentvolumes', bare, expandable), []);
  t.match(update('persistentvolumes', expandable, bare), [
    /^spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation\n@@ .*\n- {2}"ControllerExpandSecretRef"/s,
  ]);
  t.same(update('persistentvolumes', classed, bare), [
    'spec.volumeAttributesClassName: Forbidden: update from non-nil value to nil is forbidden',
  ]);
});

const claim = (more: object = {}, storage = '2Gi') => ({
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } }, ...more },
});

t.test('what a claim is filled from', async (t) => {
  const snapshot = { apiGroup: 'snapshot.storage.k8s.io', kind: 'VolumeSnapshot', name: 's' };
  const other = { kind: 'PersistentVolumeClaim', name: 'c' };
  t.same(create('persistentvolumeclaims', claim({ dataSource: snapshot })), []);
  t.same(create('persistentvolumeclaims', claim({ dataSourceRef: { ...other, namespace: 'b' } })), [
    'spec.dataSourceRef.namespace: Forbidden: a source in another namespace is not supported',
  ]);
  t.match(create('persistentvolumeclaims', claim({ dataSource: { kind: 'VolumeSnapshot', name: 's' } })), [
    /spec.dataSource: .*must be 'PersistentVolumeClaim'/,
    /spec.dataSourceRef: .*must be 'PersistentVolumeClaim'/,
  ]);
  t.same(create('persistentvolumeclaims', claim({ dataSourceRef: { kind: 'Pod', name: '' } })), [
    'spec.dataSource.name: Required value',
    `spec.dataSource: Invalid value: "Pod": must be 'PersistentVolumeClaim' when referencing the default apiGroup`,
    'spec.dataSourceRef.name: Required value',
    `spec.dataSourceRef: Invalid value: "Pod": must be 'PersistentVolumeClaim' when referencing the default apiGroup`,
  ]);
  t.same(create('persistentvolumeclaims', claim({ dataSource: snapshot, dataSourceRef: other })), [
    'spec: Invalid value: {}: must match dataSourceRef',
  ]);
  const backup = { apiGroup: 'balsa.io', kind: 'VolumeBackup', name: '0123abcd' };
  t.match(created('persistentvolumeclaims', claim({ dataSource: backup })), { spec: { dataSourceRef: backup } });
  t.match(create('persistentvolumeclaims', claim({ volumeAttributesClassName: 'A' })), [
    /^spec.volumeAttributesClassName: Invalid value: "A": a lowercase RFC 1123 subdomain/,
  ]);
});

t.test('a claim that changes', async (t) => {
  const fixed =
    'spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims';
  const change = (from: object, to: object) =>
    update('persistentvolumeclaims', from, to).map((text) => text.slice(0, text.indexOf('\n')));
  t.same(change(claim(), claim({ volumeName: 'v', storageClassName: 's' })), []);
  t.same(change(claim({ volumeName: '' }), claim()), []);
  t.same(change(claim({ volumeName: 'v' }), claim({ volumeName: 'w' })), [fixed]);
  t.same(change(claim(), claim({}, '2048Mi')), [], 'the same size in other words');
  t.same(change(claim(), claim({}, '3Gi')), [fixed]);
  t.same(change(claim({ accessModes: ['ReadWriteOnce'] }), claim({ accessModes: ['ReadOnlyMany'] })), [fixed]);
  t.same(change(claim({ volumeAttributesClassName: 'a' }), claim({ volumeAttributesClassName: 'b' })), [fixed]);
});

t.test('a bound claim that changes', async (t) => {
  const bound = (object: object, currentVolumeAttributesClassName?: string) => ({
    ...(created('persistentvolumeclaims', object) as unknown as PersistentVolumeClaim),
    status: { phase: 'Bound', capacity: { storage: '1Gi' }, currentVolumeAttributesClassName },
  });
  const change = (from: object, to: object, applied?: string) => {
    const errors: Errors = [];
    validatePersistentVolumeClaimUpdate(bound(to, applied), bound(from, applied), errors);
    return clausesOf(errors);
  };
  t.same(change(claim(), claim({ volumeAttributesClassName: 'a' }, '3Gi')), []);
  t.same(change(claim(), claim({}, '1500Mi')), [], 'a growth that failed may be taken back');
  t.same(change(claim(), claim({}, '1Gi')), [
    'spec.resources.requests.storage: Forbidden: field can not be less than status.capacity',
  ]);
  t.same(change(claim({ volumeAttributesClassName: 'a' }), claim({ volumeAttributesClassName: '' }), 'a'), [
    'spec.volumeAttributesClassName: Forbidden: update to empty string is forbidden when status.currentVolumeAttributesClassName is not nil',
  ]);
  t.same(
    change(claim({ volumeAttributesClassName: 'a' }), claim()),
    [],
    'a class that is not applied yet may be taken back',
  );
});

t.test('the status of a claim', async (t) => {
  const status = { capacity: { storage: '-1Gi' }, allocatedResourceStatuses: { cpu: 'Growing' } };
  const errors: Errors = [];
  const whole = { ...created('persistentvolumeclaims', claim()), status } as unknown as PersistentVolumeClaim;
  validatePersistentVolumeClaimStatus(whole, whole, errors);
  t.same(clausesOf(errors), [
    'status.capacity[storage]: Invalid value: "-1Gi": must be a valid resource quantity',
    'status.allocatedResourceStatuses: Unsupported value: "cpu": supported values: "storage"',
    'status.allocatedResourceStatuses: Unsupported value: "cpu": supported values: "ControllerResizeInProgress", "ControllerResizeInfeasible", "NodeResizeInProgress", "NodeResizeInfeasible", "NodeResizePending"',
  ]);
});
