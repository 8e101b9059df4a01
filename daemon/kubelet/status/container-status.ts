import { join } from 'node:path';
import { ContainerState as RuntimeState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type {
  Container,
  ContainerState,
  ContainerStatus,
  Pod,
  VolumeMountStatus,
} from '../../apimachinery/types/core-v1.ts';
import { annotations } from '../container/labels.ts';
import { effectiveStopSignal } from '../container/stop-signal.ts';
import type { PodRuntime, RuntimeContainer } from '../pods/pod-runtime.ts';
import { shouldStart } from '../pods/restart-policy.ts';
import type { ProbeResults } from '../probes/results.ts';

/** Why a container is not running although it should be: reason and message of its waiting state. */
export interface StartFailure {
  readonly reason: string;
  readonly message: string;
}

export interface StatusInput {
  readonly pod: Pod;
  readonly runtime: PodRuntime;
  /** Such as `containerd`, before the `://` of container ids. */
  readonly runtimeName: string;
  readonly results: ProbeResults;
  readonly startFailure: (container: string) => StartFailure | undefined;
  readonly terminationMessage: (container: RuntimeContainer) => string;
  /** All containers of the pod have been brought to an end. */
  readonly terminated: boolean;
  /** The pod ended before its init containers were through: those that never ran stay waiting. */
  readonly endedInInit?: boolean;
  /** Containers that the runtime no longer has were removed by `RestartAllContainers`. */
  readonly wasRestartingAll?: boolean;
  /** Running containers do not have the resources of the spec yet. */
  readonly isResizing?: boolean;
}

/** Nanoseconds since the epoch as RFC 3339, in whole seconds. What never happened shows as the epoch itself. */
const time = (nanos: bigint): string => formatTime(new Date(Number(nanos / 1_000_000n)));

const waiting = (reason: string, message?: string): ContainerState => ({
  waiting: { reason, ...(message === undefined || message === '' ? {} : { message }) },
});

/** The termination messages of a pod share this many bytes, which bounds the size of its status. */
const maxPodMessageBytes = 12 * 1024;

function withinShare(message: string, { spec }: Pod): string {
  const count = spec.containers.length + (spec.initContainers?.length ?? 0) + (spec.ephemeralContainers?.length ?? 0);
  return Buffer.from(message).toString('utf8', 0, Math.floor(maxPodMessageBytes / count));
}

/** The end of a container that the runtime does not know. The API shows its times as null. */
const unknownEnd = {
  exitCode: 137,
  reason: 'ContainerStatusUnknown',
  message: 'The container could not be located when the pod was terminated',
  startedAt: null as unknown as string,
  finishedAt: null as unknown as string,
};

function stateOf(current: RuntimeContainer, input: StatusInput): ContainerState {
  const { status } = current;
  const containerID = `${input.runtimeName}://${status.id}`;
  switch (status.state) {
    case RuntimeState.CONTAINER_RUNNING:
      return { running: { startedAt: time(status.startedAt) } };
    case RuntimeState.CONTAINER_CREATED:
      return waiting('ContainerCreating');
    case RuntimeState.CONTAINER_EXITED: {
      const message = withinShare(input.terminationMessage(current), input.pod);
      return {
        terminated: {
          exitCode: status.exitCode,
          reason: status.reason,
          ...(message === '' ? {} : { message }),
          startedAt: time(status.startedAt),
          finishedAt: time(status.finishedAt),
          containerID,
        },
      };
    }
    default:
      return {
        terminated: {
          ...unknownEnd,
          startedAt: time(status.startedAt),
          finishedAt: time(status.finishedAt),
          containerID,
        },
      };
  }
}

function mountStatuses(
  container: Container,
  current: RuntimeContainer | undefined,
  old: ContainerStatus | undefined,
): { volumeMounts?: VolumeMountStatus[] } {
  // The runtime cannot tell how a removed container's volumes were mounted.
  if (current === undefined && old?.volumeMounts !== undefined) return { volumeMounts: old.volumeMounts };
  const mounts = container.volumeMounts ?? [];
  if (mounts.length === 0) return {};
  // cri-dockerd does not report it, but no container is created without what its spec demands.
  const recursive = (path: string, wanted: string | undefined): string =>
    (current !== undefined && wanted === 'Enabled') ||
    current?.status.mounts.some((one) => one.recursiveReadOnly && join('/', one.containerPath) === join('/', path))
      ? 'Enabled'
      : 'Disabled';
  return {
    volumeMounts: mounts.map(({ name, mountPath, readOnly, recursiveReadOnly }) => ({
      name,
      mountPath,
      ...(readOnly === true ? { readOnly, recursiveReadOnly: recursive(mountPath, recursiveReadOnly) } : {}),
    })),
  };
}

const lastEndOf = (old: ContainerStatus | undefined): ContainerState =>
  old?.state?.terminated === undefined ? (old?.lastState ?? {}) : old.state;

/** Builds the status of a container that the runtime no longer has, from its last status in the API. */
function lost(container: Container, old: ContainerStatus | undefined, input: StatusInput, state: ContainerState) {
  const fresh = { state, lastState: {}, restartCount: 0, imageID: '', image: container.image ?? '' };
  if (old === undefined) return fresh;
  if (input.wasRestartingAll && old.containerID !== undefined)
    return {
      ...fresh,
      state: waiting('RestartingAllContainers'),
      restartCount: old.restartCount,
      lastState: lastEndOf(old),
    };
  if (old.state?.terminated !== undefined) return { ...fresh, ...old };
  const lastState = old.lastState ?? {};
  if (old.state?.running === undefined) return { ...fresh, restartCount: old.restartCount, lastState };
  const message = 'The container could not be located when the pod was deleted.  The container used to be Running';
  const terminated = { ...unknownEnd, message };
  if (input.terminated || input.pod.metadata?.deletionTimestamp !== undefined)
    return { ...fresh, restartCount: old.restartCount, state: { terminated }, lastState };
  return { ...fresh, restartCount: old.restartCount + 1, lastState: { terminated } };
}

/** The API's view of one container of a pod. */
export function containerStatus(
  container: Container,
  old: ContainerStatus | undefined,
  defaultWaiting: string,
  input: StatusInput,
): ContainerStatus {
  const [current, previous] = input.runtime.containers.filter(({ name }) => name === container.name);
  let status: ContainerStatus;
  if (current === undefined) {
    status = {
      name: container.name,
      ready: false,
      started: false,
      ...lost(container, old, input, waiting(defaultWaiting)),
    };
  } else {
    const { status: runtime } = current;
    const running = runtime.state === RuntimeState.CONTAINER_RUNNING;
    const started =
      running && (container.startupProbe === undefined || input.results.startup(runtime.id) === 'success');
    const ready =
      started && (container.readinessProbe === undefined || input.results.readiness(runtime.id) === 'success');
    const user = runtime.user?.linux;
    status = {
      name: container.name,
      state: stateOf(current, input),
      lastState:
        previous === undefined
          ? old?.containerID?.endsWith(runtime.id)
            ? (old.lastState ?? {})
            : lastEndOf(old)
          : stateOf(previous, input),
      ready,
      started,
      restartCount: Number(runtime.annotations[annotations.restartCount] ?? runtime.metadata?.attempt ?? 0),
      image: runtime.image?.image || (container.image ?? ''),
      imageID: runtime.imageRef,
      containerID: `${input.runtimeName}://${runtime.id}`,
      ...(user === undefined
        ? {}
        : {
            user: {
              linux: {
                uid: Number(user.uid),
                gid: Number(user.gid),
                supplementalGroups: user.supplementalGroups.map(Number),
              },
            },
          }),
    };
    const stopSignal = effectiveStopSignal(runtime);
    if (stopSignal !== undefined) status.stopSignal = stopSignal;
    if (runtime.state === RuntimeState.CONTAINER_CREATED) status.state = waiting(defaultWaiting);
  }
  const { resources = {} } = container;
  if (current !== undefined || (resources.requests ?? resources.limits) !== undefined) {
    const keepsResources = input.isResizing && status.state?.running && status.containerID === old?.containerID;
    status.resources = keepsResources ? (old?.resources ?? resources) : resources;
    if (resources.requests !== undefined) status.allocatedResources = resources.requests;
  }
  Object.assign(status, mountStatuses(container, current, old));
  const failure = input.startFailure(container.name);
  if (failure !== undefined && !input.terminated && shouldStart(input.pod, container, current)) {
    if (status.state?.terminated !== undefined) status.lastState = { terminated: status.state.terminated };
    status.state = waiting(failure.reason, failure.message);
  }
  // A pod that is being taken down shows no container that is still to come.
  if (!input.terminated || status.state?.terminated !== undefined || status.state?.running !== undefined) return status;
  const hasRun = status.lastState?.terminated !== undefined;
  return input.endedInInit === true && !hasRun ? status : endNeverStarted(status, old);
}

/** Containers that never ran cannot have succeeded: without this, a pod killed early would look complete. */
function endNeverStarted(status: ContainerStatus, old: ContainerStatus | undefined): ContainerStatus {
  if (old?.state?.terminated !== undefined) return { ...status, state: old.state };
  return { ...status, state: { terminated: { ...unknownEnd } } };
}
