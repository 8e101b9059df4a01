import t from 'tap';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { PersistentVolumeSpec, Pod, PodSpec } from '../../apimachinery/types/core-v1.ts';
import { type ReplacementObstacle, type ReplacementReason, whyNotReplaceable } from './pod-replacement.ts';

interface Setup {
  readonly owner?: string;
  readonly setOwner?: string;
  readonly template?: Partial<PodSpec>;
  readonly deployment?: object;
  readonly admittedSeconds?: number;
  readonly volume?: PersistentVolumeSpec;
  readonly annotations?: Record<string, string>;
  readonly service?: object | null;
  readonly reason?: ReplacementReason;
}

const unreachable = (tolerationSeconds: number) => [
  { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds },
];
const ownedBy = (kind: string) => [{ apiVersion: 'apps/v1', kind, name: 'web', uid: kind, controller: true }];

function obstacleOf(setup: Setup): ReplacementObstacle | undefined {
  const pod = {
    metadata: { annotations: setup.annotations, ownerReferences: ownedBy(setup.owner ?? 'ReplicaSet') },
    spec: { containers: [], tolerations: unreachable(setup.admittedSeconds ?? 300), ...setup.template },
  } as Pod;
  const set = {
    metadata: { uid: 'ReplicaSet', ownerReferences: ownedBy(setup.setOwner ?? 'Deployment') },
    spec: { template: { spec: setup.template } },
  } as ReplicaSet;
  const lookups = {
    replicaSet: () => set,
    deployment: () => ({ metadata: { uid: 'Deployment' }, spec: { ...setup.deployment } }) as Deployment,
    servicesOf: () => (setup.service === null ? [] : [{ metadata: {}, spec: { ...setup.service } }]),
    claim: () => ({ metadata: {}, spec: { volumeName: 'data', accessModes: setup.volume?.accessModes } }),
    volume: () => setup.volume && { metadata: {}, spec: setup.volume },
  };
  return whyNotReplaceable(pod, lookups, setup.reason);
}

const mounting = (source: object, readOnly = false): Setup => ({
  template: {
    volumes: [{ name: 'data', ...source }],
    containers: [{ name: 'web', volumeMounts: [{ name: 'data', mountPath: '/data', readOnly }] }],
  },
});
const claimed = mounting({ persistentVolumeClaim: { claimName: 'data' } });
const hostPath = { path: '/etc/localtime' };
const toleratesCordon = { template: { tolerations: [{ key: 'node.kubernetes.io/unschedulable' }] } };
const noSurge = (replicas: number) => ({ deployment: { replicas, strategy: { rollingUpdate: { maxSurge: '0%' } } } });
const share = { ...claimed, volume: { accessModes: ['ReadWriteMany'] } };
const nfs = { server: 'nas', path: '/data' };
const twoReplicas = { deployment: { replicas: 2 } };
const choosing = (value: string) => ({ annotations: { 'balsa.io/fast-failover': value } });
const withContainer = (fields: object) => ({ template: { containers: [{ name: 'web', ...fields }] } });
const onNodes = (...values: string[]) => {
  const nodeSelectorTerms = [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values }] }];
  return {
    template: { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } } },
  };
};

const cases: [string, Setup, ReplacementObstacle?][] = [
  ['an ordinary Deployment', {}],
  ['an only replica without a Service', { service: null }, 'NoService'],
  ['two replicas without a Service', { service: null, ...twoReplicas }],
  ['an only replica without a Service that opts in', { service: null, ...choosing('true') }],
  ['a StatefulSet', { owner: 'StatefulSet' }, 'StatefulSet'],
  ['a Job', { owner: 'Job' }, 'Job'],
  ['a DaemonSet', { owner: 'DaemonSet' }, 'OtherController'],
  ["an operator's ReplicaSet", { setOwner: 'Rollout' }, 'OtherController'],
  ['Recreate', { deployment: { strategy: { type: 'Recreate' } } }, 'Recreate'],
  ['an only replica without surge', noSurge(1), 'NoSurge'],
  ['two replicas without surge', noSurge(2)],
  ['a drain without surge', { ...noSurge(2), reason: 'NodeDrain' }, 'NoSurge'],
  ['nodeName', { template: { nodeName: 'a' } }, 'PinnedToNode'],
  ['a toleration that equals the default', { template: { tolerations: unreachable(300) } }, 'OwnToleration'],
  ['a toleration of everything', { template: { tolerations: [{ operator: 'Exists' }] } }, 'OwnToleration'],
  ['a toleration of another taint', { template: { tolerations: [{ key: 'gpu', operator: 'Exists' }] } }],
  [
    'a replacement that could be scheduled to the dead node',
    { template: { tolerations: [{ operator: 'Exists', effect: 'NoSchedule' }] } },
    'OwnToleration',
  ],
  ['a toleration of a cordon', toleratesCordon],
  ['a drain with a toleration of a cordon', { ...toleratesCordon, reason: 'NodeDrain' }, 'OwnToleration'],
  ['a shorter default toleration', { admittedSeconds: 30 }],
  ['a longer default toleration', { admittedSeconds: 900 }, 'OwnToleration'],
  ['a drain with a longer default toleration', { admittedSeconds: 900, reason: 'NodeDrain' }],
  ['emptyDir', mounting({ emptyDir: {} })],
  ['respreading with emptyDir', { ...mounting({ emptyDir: {} }), reason: 'Respread' }, 'TemporaryFiles'],
  ['a read-only hostPath', mounting({ hostPath }, true)],
  ["a read-only hostPath with the user's files", mounting({ hostPath: { path: '/srv/www' } }, true), 'LocalVolume'],
  ['a writable hostPath', mounting({ hostPath }), 'LocalVolume'],
  ['an iSCSI disk', mounting({ iscsi: {} }), 'SingleWriterVolume'],
  ['a claim of an unknown volume', claimed, 'SingleWriterVolume'],
  ['ReadWriteOnce', { ...claimed, volume: { accessModes: ['ReadWriteOnce'] } }, 'SingleWriterVolume'],
  ['an only replica on ReadWriteMany', share, 'OnlyWriter'],
  ['a drain of an only replica on ReadWriteMany', { ...share, reason: 'NodeDrain' }, 'OnlyWriter'],
  ['two replicas on ReadWriteMany', { ...share, ...twoReplicas }],
  ['a read-only mount of a share', { ...share, ...mounting({ persistentVolumeClaim: { claimName: 'data' } }, true) }],
  ['an inline NFS volume', mounting({ nfs }), 'OnlyWriter'],
  ['a read-only NFS volume', mounting({ nfs: { ...nfs, readOnly: true } })],
  ['an ephemeral claim', mounting({ ephemeral: {} }), 'OnlyWriter'],
  ['a writer that opts in', { ...share, ...choosing('true') }],
  ['Recreate that opts in', { deployment: { strategy: { type: 'Recreate' } }, ...choosing('true') }, 'Recreate'],
  ['a local volume that opts in', { ...mounting({ hostPath }), ...choosing('true') }, 'LocalVolume'],
  ['two replicas that opt out', { ...twoReplicas, ...choosing('false') }, 'OptedOut'],
  ['a mistyped annotation', { ...share, ...choosing('yes') }, 'OptedOut'],
  ['a host port', withContainer({ ports: [{ containerPort: 1883, hostPort: 1883 }] }), 'NodeAddress'],
  ["the host's network", { template: { hostNetwork: true } }, 'NodeAddress'],
  ["two replicas in the host's network", { template: { hostNetwork: true }, ...twoReplicas }],
  ['a Local traffic policy', { service: { externalTrafficPolicy: 'Local' } }, 'NodeAddress'],
  ['a second interface', { annotations: { 'k8s.v1.cni.cncf.io/networks': 'lan' } }, 'NodeAddress'],
  ["a device plugin's resource", withContainer({ resources: { limits: { 'squat.ai/serial': '1' } } }), 'NodeHardware'],
  ['a limit of memory', withContainer({ resources: { limits: { memory: '1Gi' } } })],
  ['a privileged container', withContainer({ securityContext: { privileged: true } }), 'NodeHardware'],
  ['a ResourceClaim', { template: { resourceClaims: [{ name: 'gpu' }] } }, 'NodeHardware'],
  ["a selector of the node's name", { template: { nodeSelector: { 'kubernetes.io/hostname': 'a' } } }, 'NodeHardware'],
  ['a selector of the system', { template: { nodeSelector: { 'kubernetes.io/os': 'linux' } } }],
  ['an affinity to one node', onNodes('a'), 'NodeHardware'],
  ['an affinity to two nodes', onNodes('a', 'b')],
  ['ReadWriteMany on a node', { ...claimed, volume: { accessModes: ['ReadWriteMany'], hostPath } }, 'LocalVolume'],
];

t.test('only a pod that can run twice is replaceable', async (t) => {
  for (const [name, setup, obstacle] of cases) t.equal(obstacleOf(setup), obstacle, name);
});
