import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { mayRestart } from '../../apimachinery/container-restart.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import type { RuntimeContainer } from './pod-runtime.ts';

export function findContainer(pod: Pod, name: string): Container | undefined {
  const { containers = [], initContainers = [], ephemeralContainers = [] } = pod.spec ?? {};
  return [...containers, ...initContainers, ...(ephemeralContainers as Container[])].find((one) => one.name === name);
}

const isInitContainer = (pod: Pod, { name }: Container): boolean =>
  (pod.spec?.initContainers ?? []).some((one) => one.name === name);

/** Whether a container that ended with `exitCode` is started again; init containers only after a failure. */
export function restartsAfter(pod: Pod, container: Container, exitCode: number): boolean {
  if (exitCode === 0 && isInitContainer(pod, container) && !isSidecar(container)) return false;
  return mayRestart(container, pod.spec, exitCode);
}

/** Whether a container that is not running shall be started (again). */
export function shouldStart(pod: Pod, container: Container, current: RuntimeContainer | undefined): boolean {
  if (pod.metadata?.deletionTimestamp !== undefined) return false;
  if (current === undefined) return true;
  switch (current.status.state) {
    case ContainerState.CONTAINER_RUNNING:
      return false;
    case ContainerState.CONTAINER_EXITED:
      return restartsAfter(pod, container, current.status.exitCode);
    default:
      // Created but never started, or in a state the runtime lost track of.
      return true;
  }
}
