import { podQosClass } from '../../apimachinery/pod-qos.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Container, Pod, PodCondition, PodStatus } from '../../apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../apimachinery/types/meta-v1.ts';
import { own } from '../../lib/own-keys.ts';
import { adoptAppArmorAnnotations } from './app-armor.ts';
import { withPodResources } from './defaults/pod-resources.ts';
import type { WriteContext } from './resource-descriptor.ts';
import { keepMetadata, keepSpec, keepStatus, setOrDelete } from './status-separation.ts';

export function preparePodForCreate(pod: Pod, { now, warn }: WriteContext): void {
  // In place, because the decoder has noted by object which lists were sent empty.
  if (pod.spec.resources !== undefined) Object.assign(pod.spec.resources, withPodResources(pod.spec).resources);
  const status: PodStatus = { phase: 'Pending', qosClass: podQosClass(pod) };
  if ((pod.spec.schedulingGates?.length ?? 0) > 0) {
    status.conditions = [
      {
        type: 'PodScheduled',
        status: 'False',
        lastProbeTime: null as unknown as string,
        lastTransitionTime: formatTime(now),
        reason: 'SchedulingGated',
        message: 'Scheduling is blocked due to non-empty scheduling gates',
      },
    ];
  }
  pod.status = status;
  mergeMatchLabelKeys(pod);
  adoptAppArmorAnnotations(pod, warn);
}

export function preparePodForUpdate(pod: Pod, old: Pod): void {
  keepStatus(pod, old);
  // A client that is older than the field leaves it out.
  if (old.spec.resources !== undefined) pod.spec.resources ??= old.spec.resources;
}

export function preparePodStatusForUpdate(pod: Pod, old: Pod): void {
  keepSpec(pod, old);
  setOrDelete(pod.metadata, 'ownerReferences', old.metadata.ownerReferences);
  setOrDelete(pod.metadata, 'deletionTimestamp', old.metadata.deletionTimestamp);
  pod.status ??= {};
  const before = old.status ?? {};
  for (const name of keptWhenLeftOut) if (!pod.status[name]) setOrDelete(pod.status, name, before[name]);
  keepObservedGenerations(pod.status.conditions ?? [], before.conditions ?? []);
}

/** Older kubelets do not know these fields, and take nothing away by not naming them. */
const keptWhenLeftOut = [
  'qosClass',
  'resourceClaimStatuses',
  'extendedResourceClaimStatus',
  'observedGeneration',
] as const satisfies (keyof PodStatus)[];

/** Several conditions may have one type: the first of them is the first there was. */
function keepObservedGenerations(conditions: readonly PodCondition[], before: readonly PodCondition[]): void {
  const left = [...before];
  for (const condition of conditions) {
    const index = left.findIndex(({ type }) => type === condition.type);
    const [same] = index < 0 ? [] : left.splice(index, 1);
    if (!condition.observedGeneration) setOrDelete(condition, 'observedGeneration', same?.observedGeneration);
  }
}

/** `ephemeralcontainers`: only the list of ephemeral containers changes. */
export function preparePodEphemeralContainers(pod: Pod, old: Pod): void {
  const { ephemeralContainers } = pod.spec;
  pod.spec = { ...old.spec };
  setOrDelete(pod.spec, 'ephemeralContainers', ephemeralContainers);
  keepStatus(pod, old);
  keepMetadata(pod, old);
}

/** `resize`: only resources, resize policies and volumes change. Which containers and volumes there are is validated. */
export function preparePodResize(pod: Pod, old: Pod): void {
  const resized = (wanted: readonly Container[], before: readonly Container[] = []) =>
    wanted.map((container) => {
      const same = before.find(({ name }) => name === container.name);
      if (same === undefined) return container;
      const merged = { ...same };
      setOrDelete(merged, 'resources', container.resources);
      setOrDelete(merged, 'resizePolicy', container.resizePolicy);
      return merged;
    });
  const { containers, initContainers, volumes, resources } = pod.spec;
  pod.spec = { ...old.spec, containers: resized(containers, old.spec.containers) };
  setOrDelete(pod.spec, 'initContainers', initContainers && resized(initContainers, old.spec.initContainers));
  setOrDelete(pod.spec, 'volumes', volumes);
  setOrDelete(pod.spec, 'resources', resources ?? old.spec.resources);
  pod.spec = withPodResources(pod.spec);
  keepStatus(pod, old);
  keepMetadata(pod, old);
}

/** `matchLabelKeys`: the pod's own values join the selector, so that a rollout spreads apart from the one before. */
function mergeMatchLabelKeys(pod: Pod): void {
  const labels = pod.metadata.labels ?? {};
  const require = (selector: LabelSelector | undefined, keys: readonly string[] | undefined, operator: string) => {
    if (selector === undefined) return;
    for (const key of keys ?? []) {
      const value = own(labels, key);
      if (value === undefined) continue;
      selector.matchExpressions ??= [];
      selector.matchExpressions.push({ key, operator, values: [value] });
    }
  };
  for (const constraint of pod.spec.topologySpreadConstraints ?? []) {
    require(constraint.labelSelector, constraint.matchLabelKeys, 'In');
  }
  const { affinity } = pod.spec;
  if (affinity === undefined) return;
  for (const side of [affinity.podAffinity, affinity.podAntiAffinity]) {
    const terms = [
      ...(side?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
      ...(side?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map((weighted) => weighted.podAffinityTerm),
    ];
    for (const term of terms) {
      // Refused by the rules below.
      if (term === undefined) continue;
      require(term.labelSelector, term.matchLabelKeys, 'In');
      require(term.labelSelector, term.mismatchLabelKeys, 'NotIn');
    }
  }
}

/**
 * How long a deletion may wait: what is asked for or the pod's own period; nothing when no kubelet has the pod or it has
 * ended.
 */
export function podGracePeriod(pod: Pod, requested: number | undefined): number {
  if (!pod.spec.nodeName) return 0;
  if (pod.status?.phase === 'Failed' || pod.status?.phase === 'Succeeded') return 0;
  const seconds = requested ?? pod.spec.terminationGracePeriodSeconds ?? 30;
  return seconds < 0 ? 1 : seconds;
}
