// Decides which sandboxes and containers of a pod to start or stop, like `computePodActions` in
// Kubernetes' kubelet. sync-pod.ts carries the actions out.
//
// The decision is a pure function of the pod's spec, the runtime's state and the probes' results.
// It remembers nothing of earlier steps, so a restarted kubelet that finds the same state decides
// the same. It covers only what can be done now: the next init container, for example, is left to a
// later call.
import { ContainerState, NamespaceMode, PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { restartsAll } from '../../apimachinery/container-restart.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { annotations, containerHash, fixedPodLimits, fixedResources } from '../container/labels.ts';
import type { ProbeResults } from '../probes/results.ts';
import { isExited, isRunning, newestContainer, type PodRuntime, type RuntimeContainer } from './pod-runtime.ts';
import { restartsAfter, shouldStart } from './restart-policy.ts';

export type KillReason =
  'ContainerDefinitionChanged' | 'LivenessProbe' | 'StartupProbe' | 'Resize' | 'Unknown' | 'FailedPostStart';

export interface ContainerKill {
  readonly running: RuntimeContainer;
  readonly container: Container;
  readonly reason: KillReason;
  /** Text of the Killing event. */
  readonly message: string;
}

/** The actions that bring a pod closer to its spec. */
export interface PodActions {
  /** Stop the sandbox and all in it, before anything else. */
  readonly killPod: boolean;
  readonly createSandbox: boolean;
  /** Number of the sandbox to create. */
  readonly attempt: number;
  readonly initContainersToStart: readonly Container[];
  readonly containersToStart: readonly Container[];
  readonly ephemeralToStart: readonly Container[];
  readonly kills: readonly ContainerKill[];
  /** A container whose end has all of them run again. */
  readonly restartAllAfter?: Container;
}

const nothing: PodActions = {
  killPod: false,
  createSandbox: false,
  attempt: 0,
  initContainersToStart: [],
  containersToStart: [],
  ephemeralToStart: [],
  kills: [],
};

/** Returns why the pod needs a new sandbox, in upstream's words. Undefined if its newest one will do. */
export function sandboxProblem(pod: Pod, runtime: PodRuntime): string | undefined {
  const [newest] = runtime.sandboxes;
  if (newest === undefined) return 'no pod sandbox exists';
  const ready = runtime.sandboxes.filter(({ state }) => state === PodSandboxState.SANDBOX_READY);
  if (ready.length > 1) return 'multiple pod sandboxes are ready and need to be reconciled';
  if (newest.state !== PodSandboxState.SANDBOX_READY) return 'pod sandbox is not ready';

  const hostNetwork = pod.spec?.hostNetwork === true;
  const mode = newest.linux?.namespaces?.options?.network;
  if (mode !== undefined && mode !== (hostNetwork ? NamespaceMode.NODE : NamespaceMode.POD))
    return 'network namespace mode changed and sandbox needs to be recreated';
  return hostNetwork || newest.network?.ip ? undefined : 'pod sandbox has no IP address';
}

const definitionChanged = (container: Container, running: RuntimeContainer): boolean =>
  running.status.annotations[annotations.hash] !== containerHash(container);

/** Whether a running container can have the resources of its spec only when it starts again. */
export function restartsToResize(pod: Pod, container: Container, running: RuntimeContainer): boolean {
  const differs = (key: string, wanted: string): boolean => (running.status.annotations[key] ?? wanted) !== wanted;
  return (
    differs(annotations.fixedResources, fixedResources(container)) ||
    differs(annotations.fixedPodLimits, fixedPodLimits(pod, container))
  );
}

/** Why a running container must end, if it must. */
function killOf(
  pod: Pod,
  container: Container,
  running: RuntimeContainer,
  results: ProbeResults,
  restarts: boolean,
  sidecar = false,
): ContainerKill | undefined {
  const kind = sidecar ? 'Init container' : 'Container';
  const because = (reason: KillReason, what: string, again: boolean): ContainerKill => ({
    running,
    container,
    reason,
    message: `${kind} ${container.name} ${what}${again ? ', will be restarted' : ''}`,
  });
  const { id } = running.status;
  if (definitionChanged(container, running)) return because('ContainerDefinitionChanged', 'definition changed', true);
  if (results.liveness(id) === 'failure') return because('LivenessProbe', 'failed liveness probe', restarts);
  if (results.startup(id) === 'failure') return because('StartupProbe', 'failed startup probe', restarts);
  if (restartsToResize(pod, container, running))
    return { running, container, reason: 'Resize', message: `Container ${container.name} resize requires restart` };
  return undefined;
}

/** A container the probe or the definition ended runs again unless nothing may be restarted. */
const restartsWhenKilled = (pod: Pod, container: Container): boolean => restartsAfter(pod, container, 137);

interface InitPlan {
  readonly start: Container[];
  readonly kills: ContainerKill[];
  /** All init containers are done (sidecars: started), so the others may run. */
  readonly done: boolean;
  /** True if an init container has failed and will not be restarted. */
  readonly failed: boolean;
}

function planInitContainers(pod: Pod, runtime: PodRuntime, results: ProbeResults): InitPlan {
  const plan: InitPlan = { start: [], kills: [], done: true, failed: false };
  const sandboxId = runtime.sandboxes[0]?.id;
  const inSandbox: PodRuntime = { ...runtime, containers: runtime.containers.filter((c) => c.sandboxId === sandboxId) };
  // Once a container proper has been made in this sandbox, init containers are behind us; the runtime may have lost them.
  const initialized = (pod.spec?.containers ?? []).some(({ name }) => newestContainer(inSandbox, name) !== undefined);
  for (const container of pod.spec?.initContainers ?? []) {
    const current = newestContainer(inSandbox, container.name);
    if (isSidecar(container)) {
      if (current !== undefined && isRunning(current)) {
        const kill = killOf(pod, container, current, results, true, true);
        if (kill !== undefined) {
          plan.kills.push(kill);
          plan.start.push(container);
        }
        const started = container.startupProbe === undefined || results.startup(current.status.id) === 'success';
        if (!initialized && (kill !== undefined || !started)) return { ...plan, done: false };
      } else if (shouldStart(pod, container, current)) {
        plan.start.push(container);
        if (!initialized) return { ...plan, done: false };
      }
    } else if (!initialized) {
      if (current !== undefined && isRunning(current)) {
        if (!definitionChanged(container, current)) return { ...plan, done: false };
        plan.kills.push({
          running: current,
          container,
          reason: 'ContainerDefinitionChanged',
          message: `Init container ${container.name} definition changed, will be restarted`,
        });
        plan.start.push(container);
        return { ...plan, done: false };
      }
      if (current !== undefined && isExited(current) && current.status.exitCode === 0) continue;
      if (!shouldStart(pod, container, current)) return { ...plan, done: false, failed: true };
      plan.start.push(container);
      return { ...plan, done: false };
    }
  }
  return plan;
}

function planNewSandbox(pod: Pod, runtime: PodRuntime, attempt: number): PodActions {
  const started = runtime.containers.length > 0;
  // With restartPolicy Never, containers that ran with the lost sandbox do not run again.
  if (pod.spec?.restartPolicy === 'Never' && attempt > 0 && started) return { ...nothing, killPod: true, attempt };
  const finished = (container: Container): boolean => {
    const current = newestContainer(runtime, container.name);
    if (current === undefined || !isExited(current)) return false;
    return pod.spec?.restartPolicy === 'OnFailure' && current.status.exitCode === 0;
  };
  const toStart = (pod.spec?.containers ?? []).filter((container) => !finished(container));
  if (toStart.length === 0) return { ...nothing, killPod: true, attempt };
  const [init] = pod.spec?.initContainers ?? [];
  return {
    ...nothing,
    killPod: true,
    createSandbox: true,
    attempt,
    initContainersToStart: init === undefined ? [] : [init],
    containersToStart: init === undefined ? toStart : [],
  };
}

/** The container that has exited with a rule of `RestartAllContainers`. */
export const causeOfRestartAll = ({ spec }: Pod, runtime: PodRuntime): Container | undefined =>
  [...(spec.initContainers ?? []), ...spec.containers].find((container) => {
    const current = container.restartPolicyRules && newestContainer(runtime, container.name);
    return current !== undefined && isExited(current) && restartsAll(container, current.status.exitCode);
  });

/**
 * 1. If the pod has no usable sandbox, stop all that is left of it. Create a new sandbox, unless
 *    the restart policy says that the pod has finished.
 * 2. If a container has exited under a rule of `RestartAllContainers`, do only that restart.
 * 3. Run the init containers in order. A sidecar lets the next one go once it has started. An init
 *    container that has failed for good ends the pod.
 * 4. After the init containers, stop each container whose definition has changed, whose liveness or
 *    startup probe has failed, or whose resize needs a restart. Start those that should run.
 * 5. If no regular container keeps running and none is to start, stop the pod with its sidecars.
 */
export function computeActions(
  pod: Pod,
  runtime: PodRuntime,
  results: ProbeResults,
  hasLostAddress = false,
): PodActions {
  const [newest] = runtime.sandboxes;
  const attempt = newest?.metadata?.attempt ?? 0;
  if (sandboxProblem(pod, runtime) !== undefined) return planNewSandbox(pod, runtime, newest ? attempt + 1 : 0);
  if (hasLostAddress && pod.spec.hostNetwork !== true) return planNewSandbox(pod, runtime, attempt + 1);
  const restartAllAfter = causeOfRestartAll(pod, runtime);
  if (restartAllAfter !== undefined) return { ...nothing, attempt, restartAllAfter };

  const ephemeralToStart = ((pod.spec?.ephemeralContainers ?? []) as Container[]).filter(
    ({ name }) => newestContainer(runtime, name) === undefined,
  );
  const init = planInitContainers(pod, runtime, results);
  if (init.failed) return { ...nothing, killPod: true, attempt, kills: init.kills };
  const kills = [...init.kills];
  const containersToStart: Container[] = [];
  if (init.done) {
    let kept = 0;
    for (const container of pod.spec?.containers ?? []) {
      const current = newestContainer(runtime, container.name);
      if (current !== undefined && isRunning(current)) {
        const again = restartsWhenKilled(pod, container);
        const kill = killOf(pod, container, current, results, again);
        if (kill === undefined) kept++;
        else {
          kills.push(kill);
          if (again || kill.reason === 'ContainerDefinitionChanged' || kill.reason === 'Resize')
            containersToStart.push(container);
        }
      } else if (shouldStart(pod, container, current)) {
        containersToStart.push(container);
        if (current?.status.state === ContainerState.CONTAINER_UNKNOWN)
          kills.push({
            running: current,
            container,
            reason: 'Unknown',
            message: `Container is in ${JSON.stringify('unknown')} state, try killing it before restart`,
          });
      }
    }
    if (kept === 0 && containersToStart.length === 0) return { ...nothing, killPod: true, attempt, kills: [] };
  }
  return { ...nothing, attempt, initContainersToStart: init.start, containersToStart, ephemeralToStart, kills };
}
