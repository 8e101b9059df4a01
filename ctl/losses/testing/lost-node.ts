// A cluster in memory with the nodes `a` and `b`. The pod `app` runs on `b`.
import { node, type PodFields, pod, workload } from '../../../daemon/apimachinery/testing/objects.ts';
import type { Node, Taint } from '../../../daemon/apimachinery/types/core-v1.ts';
import { localPathObject } from '../../../daemon/volumes/directories/rules/volume.ts';

export const unreachable = { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' };
export const withClaim = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };

export const ownedBy = (kind: string) => ({
  ownerReferences: [{ apiVersion: 'apps/v1', kind, name: 'app', uid: kind, controller: true }],
});

export function appPod(fields: PodFields = {}, metadata = {}, name = 'app') {
  const tolerations = [{ ...unreachable, operator: 'Exists', tolerationSeconds: 300 }];
  const spec = { nodeName: 'b', schedulerName: 'default-scheduler', tolerations, ...fields };
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
  return pod(name, spec, { uid: name, labels: { app: 'app' }, ...ownedBy('ReplicaSet'), ...metadata }, status);
}

export function owner(kind: string, spec = {}, metadata = {}) {
  const base = workload('app', spec);
  return {
    ...base,
    apiVersion: 'apps/v1',
    kind,
    metadata: { ...base.metadata, uid: kind, labels: { app: 'app' }, ...metadata },
    status: { readyReplicas: 1 },
  };
}

export function lostNode(reason = 'MachineUnreachable', ready = 'True', ...taints: Taint[]): Node {
  const base = node('b', { taints });
  const conditions = [
    { type: 'Ready', status: ready },
    { type: 'HeartbeatLost', status: 'True', reason },
  ];
  const volumesAttached = [{ name: 'kubernetes.io/csi/disks^1', devicePath: '' }];
  return { ...base, apiVersion: 'v1', kind: 'Node', status: { ...base.status, conditions, volumesAttached } };
}

export const cluster = {
  nodes: [node('a'), node('b')],
  pods: [appPod()],
  services: [{ metadata: { name: 'app', namespace: 'default' }, spec: { selector: { app: 'app' } } }],
  deployments: [owner('Deployment')],
  replicasets: [owner('ReplicaSet', {}, ownedBy('Deployment'))],
  persistentvolumeclaims: [
    { metadata: { name: 'data', namespace: 'default' }, spec: { volumeName: 'pvc-1', accessModes: ['ReadWriteOnce'] } },
  ],
  persistentvolumes: [localPathObject({ volume: 'pvc-1', node: 'b', path: '/v/pvc-1_default_data' }, {})],
};
