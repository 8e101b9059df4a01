import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { isLowOnSpace } from '../../apimachinery/balsa/pod-health-conditions.ts';
import { findCondition, isConditionTrue } from '../../apimachinery/conditions.ts';
import type { Pod, PodCondition } from '../../apimachinery/types/core-v1.ts';
import type { Inspected, Launch } from '../diagnosis/container-runs.ts';
import type { LimitsState } from '../diagnosis/limits/review.ts';
import { PodDiagnoses } from '../diagnosis/pod-diagnoses.ts';
import type { Image } from '../runtime/runtime.ts';
import type { StartFailure } from '../status/container-status.ts';
import { RecurringCrashes } from '../status/recurring-crashes.ts';
import type { MountedVolume } from '../volumes/plugin.ts';
import { asReported, type PendingResize, unappliedResizes } from './allocation.ts';
import { emptyPodRuntime, isExited, type PodRuntime, type RuntimeContainer } from './pod-runtime.ts';
import { readTerminationMessage } from './termination-message.ts';

/** Why the kubelet ended a pod by its own decision. */
export interface Verdict {
  readonly reason: string;
  readonly message: string;
  /** The pod is not to blame. It gets the condition DisruptionTarget, which a Job's failure policy can ignore. */
  readonly isDisruption?: boolean;
  /** The pod was never let in. */
  readonly refused?: boolean;
  /** If a field of the pod is at fault. */
  readonly diagnosis?: Diagnosis | undefined;
}

/** A pod worker's in-memory state. After a restart of the kubelet, it is rebuilt from the runtime and the API. */
export interface PodState {
  /** The newest object from the API, with the resources that the node has given the pod. */
  pod: Pod;
  /** The pod with the resources that its spec asks for. */
  wanted: Pod;
  /** Why the pod does not have those. */
  pendingResize: PendingResize | undefined;
  /** By `performance.now()`, while the resize waits for free resources. */
  resizeDeferredAt: number | undefined;
  /** The pod has been given other resources, and not all of them are in force yet. */
  resizing: boolean;
  /** The generation of the pod that asked for those resources. A later one may still be pending. */
  resizeGeneration: number | undefined;
  /** The runtime's error for a container's resize, until the resize succeeds. */
  resizeError: string | undefined;
  readonly seen: string;
  runtime: PodRuntime;
  /** The reading that the last step chose its actions from. */
  plannedFrom: PodRuntime;
  readonly failures: Map<string, StartFailure>;
  /** By container name: the images of a held pod, until the container's first start. */
  readonly pulledAhead: Map<string, Image>;
  readonly diagnoses: PodDiagnoses;
  readonly crashes: RecurringCrashes;
  /** The conditions `LowOnSpace`. */
  lowOnSpace: readonly PodCondition[];
  /** By container name: the starts whose runs have yet to show that they are no failure. */
  readonly launches: Map<string, Launch>;
  /** By container name. */
  readonly inspected: Map<string, Inspected>;
  readonly limits: LimitsState;
  /** The termination messages, by container ID. */
  readonly lastWords: Map<string, string>;
  /** The kubelet ended the pod by its own decision. */
  verdict: Verdict | undefined;
  /** Aborted once the pod shall end: a step that waits for an image gives up. */
  readonly ending: AbortController;
  volumes: ReadonlyMap<string, MountedVolume> | undefined;
  volumesAt: number;
  /** The wait for volumes to be attached. `since` is by `performance.now()`. */
  volumesPending: { since: number; isReported: boolean } | undefined;
  /** The version of the pod from which its volumes were last built. */
  volumesFor: string;
  admitted: boolean;
  /** By container id: the resources the runtime was last told, as text. */
  readonly resources: Map<string, string>;
  /** The applied resources of the pod's own cgroup. */
  podResources: string | undefined;
  /** The applied sizes of its memory volumes, as text. */
  volumeSizes: string | undefined;
}

export function newPodState(pod: Pod): PodState {
  const allocated = asReported(pod);
  return {
    pod: allocated,
    wanted: pod,
    pendingResize: undefined,
    resizeDeferredAt: undefined,
    // After a resize while no kubelet ran, the first status must keep the old resources: only they show what is to be applied.
    resizing: isConditionTrue(pod.status?.conditions, 'PodResizeInProgress') || unappliedResizes(allocated).length > 0,
    resizeGeneration: findCondition(pod.status?.conditions, 'PodResizeInProgress')?.observedGeneration,
    resizeError: undefined,
    seen: new Date().toISOString(),
    runtime: emptyPodRuntime,
    plannedFrom: emptyPodRuntime,
    failures: new Map(),
    pulledAhead: new Map(),
    diagnoses: new PodDiagnoses(pod),
    crashes: new RecurringCrashes(pod),
    lowOnSpace: pod.status?.conditions?.filter(isLowOnSpace) ?? [],
    launches: new Map(),
    inspected: new Map(),
    limits: { isNew: pod.status?.startTime === undefined, looks: new Map(), oomKilled: new Set() },
    lastWords: new Map(),
    verdict: undefined,
    ending: new AbortController(),
    volumes: undefined,
    volumesAt: 0,
    volumesPending: undefined,
    volumesFor: '',
    admitted: false,
    resources: new Map(),
    podResources: undefined,
    volumeSizes: undefined,
  };
}

/** Reads the termination messages of containers that have ended since the last time. */
export async function collectTerminationMessages(state: PodState): Promise<void> {
  const present = new Set(state.runtime.containers.map(({ status }) => status.id));
  for (const id of state.lastWords.keys()) if (!present.has(id)) state.lastWords.delete(id);
  for (const container of state.runtime.containers) {
    const { id } = container.status;
    if (isExited(container) && !state.lastWords.has(id))
      state.lastWords.set(id, await readTerminationMessage(container));
  }
}

export const lastWordsOf = (state: PodState, { status }: RuntimeContainer): string =>
  state.lastWords.get(status.id) ?? '';

/** Returns a key of the pod fields that the kubelet acts on. The kubelet's own status writes do not change it. */
export function podVersion(pod: Pod): string {
  const { generation, labels, annotations, deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata ?? {};
  const gates = (pod.spec?.readinessGates ?? []).map(
    ({ conditionType }) => pod.status?.conditions?.find(({ type }) => type === conditionType)?.status,
  );
  // Objects of servers that do not count generations still differ in their spec.
  const spec = generation === undefined ? pod.spec : generation;
  return JSON.stringify([spec, labels, annotations, deletionTimestamp, deletionGracePeriodSeconds, gates]);
}
