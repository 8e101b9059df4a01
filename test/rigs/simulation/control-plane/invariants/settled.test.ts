import t from 'tap';
import { localPathObject, volumeMissing } from '../../../../../daemon/volumes/directories/rules/volume.ts';
import { checks, unsettled } from './settled.ts';
import {
  attachment,
  claim,
  complete,
  disk,
  node,
  object,
  ownedBy,
  podState,
  ready,
  releaseRecord,
  requesting,
  stateAfter,
  terminating,
  usingClaim,
} from './testing/states.ts';

const running = (image) => ({ nodeName: 'n1', containers: [{ image }] });
const oneReplica = { replicas: 1, template: { spec: running('new') } };
const rollout = (kind) => (bad) => [
  node,
  object(kind, 'owner', oneReplica),
  podState('owner-0', running(bad ? 'old' : 'new'), ready, ownedBy(kind)),
];

/** For each check, objects that have its problem if `bad`, and none otherwise. */
const states = {
  'PersistentVolumeClaim default/data is still terminating': (bad) => [
    object(claim.kind, 'data', {}, {}, terminating),
    podState('a', usingClaim, {}, bad ? terminating : {}),
  ],
  'Pod default/a outlives its owners': (bad) => [
    object('ConfigMap', 'owner', {}, {}, bad ? { uid: 'successor' } : {}),
    podState('a', {}, {}, ownedBy('ConfigMap')),
  ],
  'Node n1 is tainted or has no pod range': (bad) => [bad ? object('Node', 'n1') : node],
  'Pod default/a fits a node and has none': (bad) => [node, podState('a', requesting(bad ? '2' : '3'))],
  'ReplicaSet default/owner has the wrong number of pods': (bad) => [
    object('ReplicaSet', 'owner', oneReplica),
    podState('a', {}, bad ? { phase: 'Failed' } : ready, ownedBy('ReplicaSet')),
  ],
  'Deployment default/web has not rolled out': (bad) => [
    object('Deployment', 'web', oneReplica, { replicas: 1, availableReplicas: 1, updatedReplicas: bad ? 0 : 1 }),
  ],
  'StatefulSet default/owner has not rolled out': rollout('StatefulSet'),
  'DaemonSet default/owner has not rolled out': rollout('DaemonSet'),
  'HelmChart default/db misreports its release': (bad) => [
    object('HelmChart', 'db', { values: { build: 2 } }, { conditions: [{ type: 'Ready', reason: 'Deployed' }] }),
    releaseRecord({ build: bad ? 1 : 2 }),
  ],
  'Pod default/a is still being replaced': (bad) => [
    podState(
      'a',
      { nodeName: 'n1' },
      { conditions: bad ? [{ type: 'ReplacementRequested', status: 'True', reason: 'NodeDrain' }] : [] },
    ),
  ],
  'Job default/batch has not finished': (bad) => [object('Job', 'batch', {}, bad ? {} : complete)],
  'PersistentVolume disk is not reclaimed': (bad) => [
    object(disk.kind, 'disk', { persistentVolumeReclaimPolicy: bad ? 'Delete' : 'Retain' }, { phase: 'Released' }),
  ],
  'PersistentVolume pvc-1 is reported missing, although every disk is mounted': (bad) => [
    {
      ...localPathObject({ volume: 'pvc-1', node: 'n1', path: '/pvc-1_a_b' }, {}),
      status: bad ? { reason: volumeMissing } : {},
    },
  ],
  'VolumeAttachment n2 has no pod': (bad) => [claim, disk, podState('a', usingClaim), attachment(bad ? 'n2' : 'n1')],
  'ResourceQuota default/pods counts wrongly': (bad) => [
    podState('a'),
    object('ResourceQuota', 'pods', {}, { used: { pods: bad ? '2' : '1' } }),
  ],
  'Service default/owner has the wrong endpoints': (bad) => [
    object('Service', 'owner', { selector: { app: 'web' } }),
    podState('a', {}, { ...ready, podIP: '10.244.0.1' }, { labels: { app: 'web' } }),
    {
      ...object('EndpointSlice', 'slice', {}, {}, ownedBy('Service')),
      endpoints: [{ addresses: ['10.244.0.1'], conditions: { ready: !bad } }],
    },
  ],
};

t.equal(Object.keys(states).length, checks.length, 'every check has a state');

for (const [problem, objects] of Object.entries(states)) {
  t.equal(unsettled(stateAfter(objects(true))), problem, `found: ${problem}`);
  t.equal(unsettled(stateAfter(objects(false))), undefined, `absent: ${problem}`);
}
