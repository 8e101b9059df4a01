// Guards the record of a replicated volume. An earlier version of the record can call a copy current that has since
// missed writes, so no manifest or backup of the PersistentVolume may bring one back.
import type { Identity } from '../../apimachinery/identity.ts';
import type { PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { changedReplicationAnnotations, forbiddenChangeBy } from '../../volumes/replication/rules/node-rights.ts';
import { withDistrustedRecord } from '../../volumes/replication/rules/operations.ts';
import { replicationAnnotation, replicationOf } from '../../volumes/replication/rules/record.ts';
import { nodeNameOf } from '../authorization/node.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';

/** Whether the writer is the provisioner, the control API or one of the leader's own components. */
function isServer({ name, groups }: Identity): boolean {
  if (name === 'system:serviceaccount:kube-system:persistent-volume-binder') return true;
  return groups.includes('system:masters') && (name === 'system:apiserver' || name.startsWith('system:balsa-'));
}

/** A record that a user brings along is as old as one in a snapshot of the store. */
function distrustRecord(request: AdmissionRequest): void {
  const volume = request.object as PersistentVolume;
  const { annotations = {} } = volume.metadata;
  if (annotations[replicationAnnotation] === undefined) return;
  const record = replicationOf(volume);
  if (record === undefined) throw refusal(request, `${replicationAnnotation} is damaged, or is that of another volume`);

  volume.metadata.annotations = withDistrustedRecord(volume).metadata.annotations;
  request.warn(`${replicationAnnotation} may be out of date, so no copy counts as current: see balsactl volume list`);
}

function checkUpdate(request: AdmissionRequest): void {
  const [volume, old] = [request.object, request.old] as [PersistentVolume, PersistentVolume];
  const node = nodeNameOf(request.identity);
  if (node !== undefined) {
    const change = forbiddenChangeBy(node, volume, old);
    if (change !== undefined) throw refusal(request, `node "${node}" is not allowed to ${change}`);
    return;
  }

  const [key] = changedReplicationAnnotations(volume, old);
  if (key === undefined) return;
  throw refusal(
    request,
    `only Balsa changes the annotation ${key}, which describes the volume's copies: start from the object as it is now, or see balsactl volume --help`,
  );
}

export const replicationRecord: AdmissionPlugin = {
  name: 'ReplicationRecord',
  operations: ['CREATE', 'UPDATE'],
  resources: ['persistentvolumes'],
  admit(request) {
    if (request.operation === 'CREATE' && !isServer(request.identity)) distrustRecord(request);
  },
  validate(request) {
    if (request.operation === 'UPDATE' && !isServer(request.identity)) checkUpdate(request);
  },
};
