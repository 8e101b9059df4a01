import { helmcharts } from '../../../../../daemon/apimachinery/balsa/helm-chart.ts';
import { isPodActive, isPodReady } from '../../../../../daemon/apimachinery/conditions.ts';
import { keyOf } from '../../../../../daemon/apimachinery/object-key.ts';
import { milliOf } from '../../../../../daemon/apimachinery/quantity.ts';
import type { KubernetesObject, Resource } from '../../../../../daemon/apimachinery/resource.ts';
import type { PersistentVolume, Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { isBeingReplaced } from '../../../../../daemon/node-loss/rules/pod-replacement.ts';
import { isMissing } from '../../../../../daemon/volumes/directories/rules/volume.ts';
import { type ClusterState, claimNamesOf, isTerminating, ordinalOf, volumesOf } from '../cluster-state.ts';
import { brokenImage } from '../scripted-nodes.ts';
import { cpuOf, podsOn } from './allocation.ts';
import { misreportsRelease } from './helm.ts';
import { sum } from './invariant.ts';
import { isFinished } from './run-once.ts';

type Check = (state: ClusterState) => string | undefined;

const none =
  <T extends KubernetesObject>(
    resource: Resource<T> | undefined,
    problem: string,
    has: (object: T, state: ClusterState) => unknown,
  ): Check =>
  (state) => {
    const found = (resource ? state.list(resource) : (state.everything() as T[])).find((object) => has(object, state));
    return found && `${found.kind} ${keyOf(found)} ${problem}`;
  };

const imageOf = ({ spec }: { spec?: Pod['spec'] }): string | undefined => spec?.containers[0]?.image;
const activePods = (owner: KubernetesObject, state: ClusterState): Pod[] =>
  state.ownedBy(r.pods, owner).filter(isPodActive);

/** Claims and volumes that are in use outlast their deletion, and so does an owner that waits for a claim. */
function isProtected(object: KubernetesObject, state: ClusterState): boolean {
  if (object.kind === 'PersistentVolume') return (object as PersistentVolume).status?.phase === 'Bound';
  if (object.kind !== 'PersistentVolumeClaim') return state.ownedBy(r.persistentvolumeclaims, object).length > 0;
  return state
    .list(r.pods)
    .some((pod) => pod.spec.nodeName && !isTerminating(pod) && claimNamesOf(pod).includes(object.metadata!.name!));
}

/** Judges only pods that ask for no more than CPU and local-path volumes. */
function isSchedulable(pod: Pod, state: ClusterState): boolean {
  const isUsable = (name: string): boolean => {
    const claim = state.get(r.persistentvolumeclaims, name, pod.metadata.namespace);
    return (
      claim?.spec.storageClassName === 'local-path' &&
      claim.spec.accessModes?.[0] === 'ReadWriteOnce' &&
      !isTerminating(claim) &&
      claim.status?.phase !== 'Lost'
    );
  };
  const { resourceClaims, containers, volumes } = pod.spec;
  if (resourceClaims || containers[0]!.ports || volumes?.[0]?.ephemeral || !claimNamesOf(pod).every(isUsable))
    return false;
  return state
    .list(r.nodes)
    .some(
      ({ metadata, status }) =>
        sum([pod, ...podsOn(metadata.name, state)].map(cpuOf)) <= milliOf(status?.allocatable?.['cpu']),
    );
}

export const checks: readonly Check[] = [
  none(undefined, 'is still terminating', (object, state) => isTerminating(object) && !isProtected(object, state)),
  none(
    undefined,
    'outlives its owners',
    ({ metadata = {} }, state) =>
      !metadata.deletionTimestamp &&
      metadata.ownerReferences?.length &&
      metadata.ownerReferences.every(
        ({ kind, name, uid }) =>
          (state.get({ kind }, name, metadata.namespace) ?? state.get({ kind }, name))?.metadata?.uid !== uid,
      ),
  ),
  none(r.nodes, 'is tainted or has no pod range', ({ spec }) => spec?.taints?.length || !spec?.podCIDR),
  none(
    r.pods,
    'fits a node and has none',
    (pod, state) => !pod.spec.nodeName && isPodActive(pod) && isSchedulable(pod, state),
  ),
  none(
    r.replicasets,
    'has the wrong number of pods',
    (set, state) => set.metadata.namespace === 'default' && activePods(set, state).length !== set.spec.replicas,
  ),
  none(
    r.deployments,
    'has not rolled out',
    ({ spec, status }) =>
      !spec.paused &&
      imageOf(spec.template) !== brokenImage &&
      [status?.replicas, status?.updatedReplicas, status?.availableReplicas].some(
        (count = 0) => count !== spec.replicas,
      ),
  ),
  // A pod that is not ready holds up a StatefulSet until the user deletes it.
  none(r.statefulsets, 'has not rolled out', (set, state) => {
    const { replicas, template, updateStrategy } = set.spec;
    const own = state.ownedBy(r.pods, set);
    const isOld = (pod: Pod): boolean =>
      ordinalOf(pod) >= (updateStrategy?.rollingUpdate?.partition ?? 0) && imageOf(pod) !== imageOf(template);
    return !isTerminating(set) && own.every(isPodReady) && (own.length !== replicas || own.some(isOld));
  }),
  none(r.daemonsets, 'has not rolled out', (set, state) => {
    const image = imageOf(set.spec.template);
    const own = activePods(set, state);
    return (
      image !== brokenImage && (own.length !== state.list(r.nodes).length || own.some((pod) => imageOf(pod) !== image))
    );
  }),
  none(r.pods, 'is still being replaced', (pod) => isPodActive(pod) && isBeingReplaced(pod)),
  none(helmcharts, 'misreports its release', misreportsRelease),
  none(r.jobs, 'has not finished', (job) => !job.spec.suspend && !isFinished(job)),
  none(
    r.persistentvolumes,
    'is not reclaimed',
    ({ spec, status }) => status?.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Delete',
  ),
  none(r.persistentvolumes, 'is reported missing, although every disk is mounted', isMissing),
  none(
    r.volumeattachments,
    'has no pod',
    ({ spec }, state) =>
      !podsOn(spec.nodeName, state)
        .flatMap((pod) => volumesOf(pod, state))
        .some(({ metadata }) => metadata.name === spec.source.persistentVolumeName),
  ),
  none(
    r.resourcequotas,
    'counts wrongly',
    ({ metadata, status }, state) =>
      Number(status?.used?.['pods']) !== state.list(r.pods, metadata.namespace).filter(isPodActive).length,
  ),
  none(r.services, 'has the wrong endpoints', (service, state) => {
    const app = service.spec?.selector?.['app'];
    const ready = state.list(r.pods).filter((pod) => pod.metadata.labels?.['app'] === app && isPodReady(pod));
    const listed = state
      .ownedBy(r.endpointslices, service)
      .flatMap(({ endpoints }) => endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready);
    return (
      app &&
      String(ready.map(({ status }) => status?.podIP).sort()) !==
        String(listed.map(({ addresses }) => addresses[0]).sort())
    );
  }),
];

/** What is wrong with a cluster that has stopped writing, with all its nodes up. */
export const unsettled: Check = (state) => checks.map((check) => check(state)).find(Boolean);
