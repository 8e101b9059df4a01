import { isSidecar } from '../../apimachinery/host-ports.ts';
import type { Container, ContainerStatus, Pod, PodCondition } from '../../apimachinery/types/core-v1.ts';
import { sandboxProblem } from '../pods/actions.ts';
import type { PodRuntime } from '../pods/pod-runtime.ts';
import type { PodPhase } from './phase.ts';

type Finding = Pick<PodCondition, 'status' | 'reason' | 'message'>;

const yes: Finding = { status: 'True' };
const no = (reason: string, message?: string): Finding => ({
  status: 'False',
  reason,
  ...(message === undefined ? {} : { message }),
});

interface ConditionInput {
  readonly pod: Pod;
  readonly phase: PodPhase;
  readonly runtime: PodRuntime;
  readonly isRestartingAll?: boolean;
  readonly isOutOfService?: boolean | undefined;
  readonly containers: readonly ContainerStatus[];
  readonly initContainers: readonly ContainerStatus[];
}

/** `[a b]`, as Go prints a list. */
const names = (list: readonly string[]): string => `[${list.join(' ')}]`;

const statusOf = (statuses: readonly ContainerStatus[], { name }: Container): ContainerStatus | undefined =>
  statuses.find((status) => status.name === name);

function initialized({ pod, phase, containers, initContainers }: ConditionInput): Finding {
  const unknown: string[] = [];
  const incomplete: string[] = [];
  for (const container of pod.spec?.initContainers ?? []) {
    const status = statusOf(initContainers, container);
    if (status === undefined) unknown.push(container.name);
    else if (isSidecar(container) ? status.started !== true : status.ready !== true) incomplete.push(container.name);
  }
  if (phase === 'Succeeded' && unknown.length === 0) return { status: 'True', reason: 'PodCompleted' };
  // Once a container proper has started, initialization is over for good, even if the runtime has lost what came before.
  const started = containers.some(
    ({ state, lastState }) => state?.running ?? state?.terminated ?? lastState?.terminated,
  );
  if (started) return yes;
  const parts = [
    ...(unknown.length > 0 ? [`containers with unknown status: ${names(unknown)}`] : []),
    ...(incomplete.length > 0 ? [`containers with incomplete status: ${names(incomplete)}`] : []),
  ];
  return parts.length === 0 ? yes : no('ContainersNotInitialized', parts.join(', '));
}

function containersReady({ pod, phase, containers, initContainers }: ConditionInput): Finding {
  if (phase === 'Succeeded') return no('PodCompleted');
  if (phase === 'Failed') return no('PodFailed');
  const unknown: string[] = [];
  const unready: string[] = [];
  const sidecars = (pod.spec?.initContainers ?? []).filter(isSidecar);
  for (const container of sidecars) {
    const status = statusOf(initContainers, container);
    if (status === undefined) unknown.push(container.name);
    else if (!status.ready) unready.push(container.name);
  }
  for (const container of pod.spec?.containers ?? []) {
    const status = statusOf(containers, container);
    if (status === undefined) unknown.push(container.name);
    else if (!status.ready) unready.push(container.name);
  }
  const parts = [
    ...(unknown.length > 0 ? [`containers with unknown status: ${names(unknown)}`] : []),
    ...(unready.length > 0 ? [`containers with unready status: ${names(unready)}`] : []),
  ];
  return parts.length === 0 ? yes : no('ContainersNotReady', parts.join(', '));
}

/** Ready: all containers are, and so says every readiness gate, which others write. */
function ready({ pod, isOutOfService }: ConditionInput, containers: Finding): Finding {
  if (containers.status !== 'True') return containers;
  if (isOutOfService) return no('NodeShutdown', 'the node is shutting down');
  const parts: string[] = [];
  for (const { conditionType } of pod.spec?.readinessGates ?? []) {
    const gate = pod.status?.conditions?.find(({ type }) => type === conditionType);
    if (gate === undefined)
      parts.push(`corresponding condition of pod readiness gate "${conditionType}" does not exist.`);
    else if (gate.status !== 'True')
      parts.push(`the status of pod readiness gate "${conditionType}" is not "True", but ${gate.status}`);
  }
  return parts.length === 0 ? yes : no('ReadinessGatesNotReady', parts.join(', '));
}

function readyToStart({ pod, runtime }: ConditionInput): Finding {
  const problem = sandboxProblem(pod, runtime);
  return problem === undefined ? yes : no('PodSandboxNotReady', problem);
}

const mayRestartAll = ({ spec }: Pod): boolean =>
  [...(spec.initContainers ?? []), ...spec.containers].some(({ restartPolicyRules }) =>
    restartPolicyRules?.some(({ action }) => action === 'RestartAllContainers'),
  );

function restartingAll({ phase, isRestartingAll }: ConditionInput): Finding {
  if (phase === 'Succeeded') return no('PodCompleted');
  if (phase === 'Failed') return no('PodFailed');
  return isRestartingAll
    ? { ...yes, reason: 'RestartAllContainersStarted', message: 'container exited with restart policy rule' }
    : { status: 'False' };
}

/** The kubelet's conditions; each keeps its transition time unless its status changed since `old`. */
export function podConditions(input: ConditionInput, old: readonly PodCondition[], now: string): PodCondition[] {
  const containers = containersReady(input);
  const findings: Record<string, Finding> = {
    PodReadyToStartContainers: readyToStart(input),
    Initialized: initialized(input),
    Ready: ready(input, containers),
    ContainersReady: containers,
    PodScheduled: yes,
    ...(mayRestartAll(input.pod) && { AllContainersRestarting: restartingAll(input) }),
  };
  const { generation } = input.pod.metadata ?? {};
  return Object.entries(findings).map(([type, finding]) => {
    const before = old.find((condition) => condition.type === type);
    const lastTransitionTime = before?.status === finding.status ? before.lastTransitionTime : undefined;
    return {
      type,
      ...(generation === undefined ? {} : { observedGeneration: generation }),
      lastProbeTime: null as unknown as string,
      lastTransitionTime: lastTransitionTime ?? now,
      ...finding,
    };
  });
}

/** There only while a pod does not have the resources that it asks for. */
export const resizeConditions = ['PodResizePending', 'PodResizeInProgress'] as const;

type ResizeFinding = Pick<PodCondition, 'reason' | 'message' | 'observedGeneration'>;

export type ResizeFindings = Partial<Record<(typeof resizeConditions)[number], ResizeFinding>>;

export function resizeCondition(
  type: (typeof resizeConditions)[number],
  finding: ResizeFinding,
  { metadata }: Pod,
  old: readonly PodCondition[] | undefined,
  now: string,
): PodCondition {
  const before = old?.find((condition) => condition.type === type);
  const { generation } = metadata;
  return {
    type,
    status: 'True',
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    lastProbeTime: null as unknown as string,
    lastTransitionTime: before?.lastTransitionTime ?? now,
    ...finding,
  };
}
