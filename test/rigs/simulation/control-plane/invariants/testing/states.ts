// Objects with only the fields that the rules read. An object's UID is its name.

import { gzipSync } from 'node:zlib';
import type { KubernetesObject } from '../../../../../../daemon/apimachinery/resource.ts';
import { ClusterState, type Write } from '../../cluster-state.ts';

const hourMs = 3_600_000;
const clusterScoped = ['Namespace', 'Node', 'PersistentVolume', 'VolumeAttachment'];

export const object = (kind: string, name: string, spec = {}, status = {}, metadata = {}): KubernetesObject =>
  ({
    kind,
    metadata: { name, uid: name, namespace: clusterScoped.includes(kind) ? undefined : 'default', ...metadata },
    spec,
    status,
  }) as KubernetesObject;

export const podState = (name: string, spec = {}, status = {}, metadata = {}): KubernetesObject =>
  object('Pod', name, { containers: [{}], ...spec }, status, metadata);

export const ownedBy = (kind: string, name = 'owner'): object => ({ ownerReferences: [{ kind, name, uid: name }] });
export const requesting = (cpu: string): object => ({ containers: [{ resources: { requests: { cpu } } }] });
export const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
export const complete = { conditions: [{ type: 'Complete', status: 'True' }] };
export const terminating = { deletionTimestamp: '2026-01-01T00:00:00Z' };
export const usingClaim = { nodeName: 'n1', volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] };
export const node = object('Node', 'n1', { podCIDR: '10.244.0.0/24' }, { ...ready, allocatable: { cpu: '2' } });
export const claim = object('PersistentVolumeClaim', 'data', { volumeName: 'disk' });
export const disk = object('PersistentVolume', 'disk');

export const attachment = (nodeName: string, persistentVolumeName = 'disk'): KubernetesObject =>
  object('VolumeAttachment', nodeName, { nodeName, source: { persistentVolumeName } });

/** Helm's record of the deployed release `db`. */
export const releaseRecord = (config: object): KubernetesObject =>
  ({
    ...object('Secret', 'db.v1', {}, {}, { labels: { owner: 'helm', name: 'db', status: 'deployed' } }),
    data: { release: btoa(gzipSync(JSON.stringify({ config })).toString('base64')) },
  }) as KubernetesObject;

export function update(
  before: KubernetesObject | undefined,
  after: KubernetesObject | undefined,
  writer = 'controller',
): Write {
  const byLeader = !['user', 'drain', 'node'].includes(writer);
  return { writer, byLeader, isAnswered: true, at: performance.now(), before, after, object: (after ?? before)! };
}

export const create = (created: KubernetesObject, writer?: string): Write => update(undefined, created, writer);
export const remove = (removed: KubernetesObject, writer?: string): Write => update(removed, undefined, writer);

/** The state after a history that is too old for lag to excuse anything. An object stands for its creation. */
export function stateAfter(history: readonly (KubernetesObject | Write)[]): ClusterState {
  const state = new ClusterState(hourMs);
  for (const [index, step] of history.entries())
    state.apply({ ...('writer' in step ? step : create(step)), at: index * 1000 - 24 * hourMs });
  return state;
}
