import { isConditionTrue } from '../../apimachinery/conditions.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import { specAmounts, withOverhead } from '../../apimachinery/quota-usage.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Container, ContainerState, ContainerStatus, Pod, PodStatus } from '../../apimachinery/types/core-v1.ts';
import { qosClass } from '../container/qos.ts';
import { causeOfRestartAll } from '../pods/actions.ts';
import { newestContainer, type RuntimeContainer, sandboxIps } from '../pods/pod-runtime.ts';
import type { Verdict } from '../pods/pod-state.ts';
import { podConditions, type ResizeFindings, resizeCondition, resizeConditions } from './conditions.ts';
import { containerStatus, type StatusInput } from './container-status.ts';
import { type PodPhase, podPhase } from './phase.ts';

export interface PodStatusInput extends StatusInput {
  readonly hostIps: readonly string[];
  /** The last status written, or the one in the API. */
  readonly old: PodStatus;
  /** Why the kubelet itself ended the pod: eviction, a deadline, refusal. */
  readonly verdict?: Verdict;
  readonly isOutOfService?: boolean;
  readonly resize?: ResizeFindings;
  readonly now?: Date;
}

const isFinal = (phase: string | undefined): boolean => phase === 'Succeeded' || phase === 'Failed';

function hasInitialized({ pod: { spec }, old, runtime }: PodStatusInput): boolean {
  return (
    (spec.initContainers ?? []).length === 0 ||
    old.conditions?.some(({ type, status }) => type === 'Initialized' && status === 'True') === true ||
    runtime.containers.some((one) => spec.containers.some(({ name }) => name === one.name))
  );
}

/**
 * The end of an init container of which neither the runtime nor an earlier status knows, as in a static pod after a restart
 * of the kubelet. A regular container in the present sandbox shows that it has succeeded.
 */
function impliedSuccess({ pod, runtime }: PodStatusInput, { name }: Container): ContainerState | undefined {
  const isRegular = (one: RuntimeContainer): boolean =>
    one.sandboxId === runtime.sandboxes[0]?.id && pod.spec.containers.some((regular) => regular.name === one.name);
  if (newestContainer(runtime, name) !== undefined || !runtime.containers.some(isRegular)) return undefined;
  const message = 'The container could not be located, but the pod has been initialized';
  const never = null as unknown as string;
  return { terminated: { exitCode: 0, reason: 'Completed', message, startedAt: never, finishedAt: never } };
}

/** As upstream: scripts that read `containerStatuses[0]` count on it. Init containers keep the order of the spec. */
const byName = (left: { name: string }, right: { name: string }): number => (left.name < right.name ? -1 : 1);

/** A pod's status from what the runtime has, the probes found and the kubelet decided. */
export function podStatus(given: PodStatusInput): PodStatus {
  const input = {
    ...given,
    endedInInit: given.terminated && !hasInitialized(given),
    wasRestartingAll: isConditionTrue(given.old.conditions, 'AllContainersRestarting'),
    isResizing: given.resize?.PodResizeInProgress !== undefined,
  };
  const { pod, old, runtime, isOutOfService } = input;
  const now = formatTime(input.now ?? new Date());
  const init = pod.spec?.initContainers ?? [];
  const find = (list: readonly ContainerStatus[] | undefined, name: string): ContainerStatus | undefined =>
    list?.find((status) => status.name === name);

  const initContainerStatuses = init.map((container) => {
    const status = containerStatus(
      container,
      find(old.initContainerStatuses, container.name),
      'PodInitializing',
      input,
    );
    // An init container that has run to its end counts as ready.
    if (!isSidecar(container)) {
      const implied = status.state?.waiting && !input.wasRestartingAll && impliedSuccess(input, container);
      if (implied) status.state = implied;
      status.ready = status.state?.terminated?.exitCode === 0;
      status.started = status.state?.running !== undefined && status.started === true;
    }
    return status;
  });
  const hasInit = init.length > 0;
  const waitingReason = hasInit ? 'PodInitializing' : 'ContainerCreating';
  const containerStatuses = (pod.spec?.containers ?? [])
    .toSorted(byName)
    .map((container) => containerStatus(container, find(old.containerStatuses, container.name), waitingReason, input));
  const ephemeral = (pod.spec?.ephemeralContainers ?? []) as Container[];
  const ephemeralContainerStatuses = ephemeral.toSorted(byName).map((container) => {
    const before = find(old.ephemeralContainerStatuses, container.name);
    // An ephemeral container serves no traffic, so it is never ready.
    const { started: _, ...status } = containerStatus(container, before, 'ContainerCreating', input);
    return { ...status, ready: false };
  });

  let phase: PodPhase = podPhase(pod, containerStatuses, initContainerStatuses, input.terminated);
  const isRestartingAll = !input.terminated && causeOfRestartAll(pod, runtime) !== undefined;
  if (isRestartingAll && isFinal(phase)) phase = hasInitialized(input) ? 'Running' : 'Pending';
  // A pod that has ended never runs again.
  if (isFinal(old.phase)) phase = old.phase as PodPhase;
  else if (input.verdict !== undefined || input.endedInInit) phase = 'Failed';

  const ips = pod.spec?.hostNetwork === true ? input.hostIps : sandboxIps(runtime);
  const podIps = ips.length > 0 ? ips : (old.podIPs ?? []).map(({ ip }) => ip);
  const conditions = podConditions(
    {
      pod,
      phase,
      runtime,
      isRestartingAll,
      isOutOfService,
      containers: containerStatuses,
      initContainers: initContainerStatuses,
    },
    old.conditions ?? [],
    now,
  );
  // A pod that has ended waits for no resources.
  for (const type of isFinal(phase) ? [] : resizeConditions) {
    const finding = input.resize?.[type];
    if (finding !== undefined) conditions.push(resizeCondition(type, finding, pod, old.conditions, now));
  }
  if (input.verdict?.isDisruption === true)
    conditions.push({
      type: 'DisruptionTarget',
      status: 'True',
      reason: 'TerminationByKubelet',
      message: input.verdict.message,
      lastTransitionTime: old.conditions?.find(({ type }) => type === 'DisruptionTarget')?.lastTransitionTime ?? now,
    });
  const { generation } = pod.metadata ?? {};
  const reason = input.verdict?.reason ?? (isFinal(phase) ? old.reason : undefined);
  const message = input.verdict?.message ?? (isFinal(phase) ? old.message : undefined);
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    phase,
    conditions,
    ...(reason === undefined ? {} : { reason }),
    ...(message === undefined ? {} : { message }),
    hostIP: input.hostIps[0] ?? '',
    hostIPs: input.hostIps.map((ip) => ({ ip })),
    ...(podIps.length === 0 ? {} : { podIP: podIps[0] ?? '', podIPs: podIps.map((ip) => ({ ip })) }),
    startTime: old.startTime ?? now,
    ...(hasInit ? { initContainerStatuses } : {}),
    containerStatuses,
    ...(ephemeral.length > 0 ? { ephemeralContainerStatuses } : {}),
    qosClass: qosClass(pod),
    ...wholePodResources(pod, input.isResizing ? old : undefined),
  };
}

/**
 * The status of a pod that is to end, while something of it may still run. Controllers delete or replace a pod in a terminal phase at
 * once, so that phase waits, with its reason.
 */
export function beforeTheEnd(status: PodStatus, old: PodStatus): PodStatus {
  if (!isFinal(status.phase) || isFinal(old.phase)) return status;
  const { reason: _reason, message: _message, conditions = [], ...rest } = status;
  const phase = old.phase ?? 'Pending';
  return { ...rest, phase, conditions: conditions.filter(({ type }) => type !== 'DisruptionTarget') };
}

/** The pod's requests in total, and its pod-level resources. `inForce`: the status from before a resize that is in progress. */
function wholePodResources(pod: Pod, inForce?: PodStatus): Pick<PodStatus, 'resources' | 'allocatedResources'> {
  const { resources } = inForce ?? pod.spec;
  const requests = [...withOverhead(specAmounts(pod.spec, 'requests'), pod, 'requests')];
  const allocatedResources = Object.fromEntries(requests.map(([name, amount]) => [name, amount.toString()]));
  return { ...(resources && { resources }), ...(requests.length > 0 && { allocatedResources }) };
}
