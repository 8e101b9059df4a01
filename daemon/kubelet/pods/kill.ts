import { isSidecar } from '../../apimachinery/host-ports.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import type { Logger } from '../../lib/logger.ts';
import type { PodFreezes } from '../../volumes/entries/node/index.ts';
import { annotations } from '../container/labels.ts';
import { unconfirmedStopSignal } from '../container/stop-signal.ts';
import type { KubeletEvents } from '../events.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { GracePeriod, graceSecondsOf } from './grace-period.ts';
import { runHook } from './lifecycle-hooks.ts';
import { isRunning, type PodRuntime, type RuntimeContainer, sandboxIps } from './pod-runtime.ts';
import { findContainer } from './restart-policy.ts';

/** However long its hook took, a container has this long to end by itself. */
export const minimumGraceSeconds = 2;

export interface KillContext {
  readonly runtime: ContainerRuntime;
  readonly events: KubeletEvents;
  readonly logger: Logger;
  readonly freezes?: PodFreezes;
  readonly hostIps?: readonly string[];
}

export interface KillOptions {
  /** Text of the Killing event; default: `Stopping container <name>`. */
  readonly message?: string;
  /** Instead of the pod's own grace period. */
  readonly grace?: GracePeriod;
  /** Resolves when the container may get its signal. Its hook does not wait for that. */
  readonly turn?: Promise<unknown>;
}

async function preStop(context: KillContext, pod: Pod, running: RuntimeContainer, podIp: string, signal: AbortSignal) {
  const container = findContainer(pod, running.name) ?? restoredContainer(running);
  const handler = container.lifecycle?.preStop;
  if (handler === undefined) return;
  const { runtime, events } = context;
  const containerId = running.status.id;
  try {
    await runHook({
      runtime,
      container,
      containerId,
      podIp,
      handler,
      warn: (reason, message) => events.pod(pod, 'Warning', reason, message),
      signal,
    });
  } catch (error) {
    context.logger.warn({ err: error, pod: pod.metadata?.name, container: running.name }, 'preStop hook failed');
    events.container(pod, container, 'Warning', 'FailedPreStopHook', 'PreStopHook failed');
  }
}

/** Rebuilds a container's spec from its runtime annotations, for a pod that is no longer known. */
function restoredContainer(running: RuntimeContainer): Container {
  const hook = running.status.annotations[annotations.preStop];
  const ports = running.status.annotations[annotations.ports];
  return {
    name: running.name,
    ...(hook === undefined ? {} : { lifecycle: { preStop: JSON.parse(hook) } }),
    ...(ports === undefined ? {} : { ports: JSON.parse(ports) }),
  };
}

/** Ends one container: its preStop hook, then its stop signal, and SIGKILL once the grace period is over. */
export async function killContainer(
  context: KillContext,
  pod: Pod,
  running: RuntimeContainer,
  runtime: PodRuntime,
  options: KillOptions = {},
): Promise<void> {
  if (!isRunning(running)) return;
  // A frozen container runs no preStop hook.
  const thaw = context.freezes?.thawOf(pod.metadata?.uid ?? '');
  if (thaw !== undefined) await thaw;
  const [podIp = ''] = pod.spec.hostNetwork === true ? (context.hostIps ?? []) : sandboxIps(runtime);
  const { grace = new GracePeriod(graceSecondsOf(pod)), message = `Stopping container ${running.name}` } = options;
  context.events.container(pod, { name: running.name }, 'Normal', 'Killing', message);
  const hook = new AbortController();
  await grace
    .within(Promise.all([preStop(context, pod, running, podIp, hook.signal), options.turn]))
    .finally(() => hook.abort());
  const stop = (): Promise<void> =>
    context.runtime.stopContainer(
      running.status.id,
      Math.max(minimumGraceSeconds, Math.ceil(grace.leftMs / 1000)),
      unconfirmedStopSignal(running.status),
    );
  await grace.during(stop(), () => {
    stop().catch((err: unknown) =>
      context.logger.warn({ err, pod: pod.metadata?.name }, 'cannot shorten the grace period of a container'),
    );
  });
}

/** Ends all running containers of a pod. All hooks begin at once; sidecars get their signal after the main containers, the last one first. */
export async function killContainers(
  context: KillContext,
  pod: Pod,
  runtime: PodRuntime,
  grace: GracePeriod = new GracePeriod(graceSecondsOf(pod)),
): Promise<void> {
  const kill = (names: readonly string[], options?: KillOptions): Promise<unknown> =>
    Promise.all(
      runtime.containers
        .filter(({ name }) => names.includes(name))
        .map((container) => killContainer(context, pod, container, runtime, { grace, ...options })),
    );
  const mains = pod.spec.containers.map(({ name }) => name);
  const sidecars = (pod.spec.initContainers ?? []).filter(isSidecar).map(({ name }) => name);
  const others = runtime.containers.map(({ name }) => name).filter((name) => ![...mains, ...sidecars].includes(name));
  let turn = kill(mains);
  for (const name of sidecars.reverse()) turn = Promise.all([turn, kill([name], { turn })]);
  await Promise.all([turn, kill(others)]);
}

/** Ends a pod: its containers, then all of its sandboxes, which takes its network down. */
export async function killPod(context: KillContext, pod: Pod, runtime: PodRuntime, grace?: GracePeriod): Promise<void> {
  await killContainers(context, pod, runtime, grace);
  for (const { id } of runtime.sandboxes) await context.runtime.stopPodSandbox(id);
}
