import type { PersistentVolume } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { hasDeleteRequest } from '../../../../../daemon/volumes/directories/rules/volume.ts';
import {
  beginsDeletion,
  type ClusterState,
  claimNamesOf,
  isOnNode,
  isOwnedBy,
  isTerminating,
  ordinalOf,
} from '../cluster-state.ts';
import { hasHelmOrder } from './helm.ts';
import { type Invariant, invariant } from './invariant.ts';

const collector = 'generic-garbage-collector';

const hasLiveClaim = ({ spec: { claimRef } }: PersistentVolume, state: ClusterState): boolean =>
  state.list(r.persistentvolumeclaims).some(({ metadata }) => metadata.uid === claimRef?.uid);

export const deletionInvariants: readonly Invariant[] = [
  // Lag allows nothing. An owner in another namespace does not count, nor does one that is being deleted in the foreground.
  invariant('nothing with a live owner is collected', undefined, (write, state) => {
    if (write.writer !== collector || !beginsDeletion(write)) return false;
    const { ownerReferences = [], namespace } = write.before!.metadata!;
    const isLive = ({ kind, name, uid }: (typeof ownerReferences)[number]): boolean => {
      const owner = state.get({ kind }, name, namespace) ?? state.get({ kind }, name);
      return (
        owner?.metadata?.uid === uid &&
        !state.versions(owner).some(({ metadata }) => metadata?.finalizers?.includes('foregroundDeletion'))
      );
    };
    return ownerReferences.length === 0 || ownerReferences.some(isLive);
  }),

  // Lag allows nothing, not even when a namespace of the same name has just been deleted.
  invariant('only a deleted namespace is emptied', undefined, (write, state) => {
    const { namespace } = write.object.metadata!;
    if (write.writer !== 'namespace-controller' || !namespace || !beginsDeletion(write)) return false;
    return state.get(r.namespaces, namespace)?.status?.phase === 'Active';
  }),

  invariant(
    'a claim goes only by an order',
    r.persistentvolumeclaims,
    (write, state) =>
      beginsDeletion(write) &&
      !['user', collector, 'namespace-controller'].includes(write.writer) &&
      !(write.writer === 'helm' && hasHelmOrder(write.object, state)),
  ),

  // Lag allows nothing. Not even the certificates that ACME has issued go with their Ingress.
  invariant('a certificate goes only by an order', r.secrets, ({ writer, before, after }, state) => {
    if (writer !== 'balsa-acme' || before?.type !== 'kubernetes.io/tls') return false;
    const isFromUser = state
      .writes(r.secrets, Infinity)
      .some(
        (write) =>
          write.writer === 'user' &&
          write.after?.data?.['tls.crt'] === before.data?.['tls.crt'] &&
          write.before?.data?.['tls.crt'] !== before.data?.['tls.crt'],
      );
    return after === undefined || isFromUser;
  }),

  // An owner is the order to delete the claim later. Lag allows any recent spec of a set of that name.
  invariant(
    'a claim gets only the owner that its retention policy names',
    r.persistentvolumeclaims,
    ({ writer, before, object }, state) => {
      const added = object.metadata.ownerReferences?.find(
        ({ uid }) => !before || !isOwnedBy(before, { metadata: { uid } }),
      );
      if (writer !== 'statefulset-controller' || added === undefined) return false;
      return !state.recent(r.statefulsets, object.metadata.labels?.['app'], object.metadata.namespace).some((set) => {
        const { whenDeleted, whenScaled } = set?.spec.persistentVolumeClaimRetentionPolicy ?? {};
        return added.kind === 'Pod'
          ? whenScaled === 'Delete' && ordinalOf(object) >= set!.spec.replicas!
          : whenDeleted === 'Delete';
      });
    },
  ),

  // A scheduler that has not seen the deletion may still bind a pod, which the kubelet then does not start.
  invariant(
    'a claim stays while a pod uses it',
    r.persistentvolumeclaims,
    ({ after, object: { metadata } }, state) =>
      after === undefined &&
      state
        .list(r.pods, metadata.namespace)
        .some(
          (pod) =>
            claimNamesOf(pod).includes(metadata.name!) && state.versions(pod).every(isOnNode) && !isTerminating(pod),
        ),
  ),

  // Lag allows nothing.
  invariant('a volume goes only by an order', r.persistentvolumes, (write, state) => {
    const { object: volume, byLeader } = write;
    if (!byLeader || !(beginsDeletion(write) || hasDeleteRequest(volume))) return false;
    return hasLiveClaim(volume, state) || volume.spec.persistentVolumeReclaimPolicy !== 'Delete';
  }),

  // Lag allows nothing.
  invariant('a volume stays bound while its claim lives', r.persistentvolumes, ({ before, after }, state) => {
    if (before?.status?.phase !== 'Bound' || !hasLiveClaim(before, state)) return false;
    const claim = state.get(r.persistentvolumeclaims, before.spec.claimRef?.name, before.spec.claimRef?.namespace);
    if (claim?.spec.volumeName !== before.metadata.name) return false;
    return after?.status?.phase !== 'Bound' || after.spec.claimRef?.uid !== before.spec.claimRef?.uid;
  }),
];
