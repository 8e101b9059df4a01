import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { stableStringify } from '../../apimachinery/hash.ts';
import { milliOf, unitsOf } from '../../apimachinery/quantity.ts';
import type {
  Container,
  ContainerStatus,
  Pod,
  PodCondition,
  ResourceRequirements,
  Volume,
} from '../../apimachinery/types/core-v1.ts';
import { podRequirements } from '../container/resources.ts';
import { refusal } from './admission.ts';
import { findContainer } from './restart-policy.ts';

/** Why a pod does not have the resources that its spec asks for. */
export type PendingResize = Pick<PodCondition, 'reason' | 'message'>;

const measures = { cpu: milliOf, memory: unitsOf } as const;

/** `pod` with the resources that `source` has, container by container, and with its sizes of volumes. */
export function withResourcesOf(pod: Pod, source: Pod): Pod {
  const take = (containers: readonly Container[] | undefined, from: readonly Container[] | undefined) =>
    containers?.map((container) => {
      const same = from?.find(({ name }) => name === container.name);
      const { resources: _wanted, ...rest } = container;
      return same === undefined ? container : { ...rest, ...(same.resources && { resources: same.resources }) };
    });
  const takeSize = (volume: Volume): Volume =>
    (volume.emptyDir && source.spec.volumes?.find(({ name }) => name === volume.name)) ?? volume;
  const { resources: _whole, containers, initContainers, ...spec } = pod.spec;
  return {
    ...pod,
    spec: {
      ...spec,
      containers: take(containers, source.spec.containers)!,
      ...(initContainers && { initContainers: take(initContainers, source.spec.initContainers)! }),
      ...(source.spec.resources && { resources: source.spec.resources }),
      ...(spec.volumes && { volumes: spec.volumes.map(takeSize) }),
    },
  };
}

/** A pod that has ended, or whose resize was pending under an earlier kubelet: with the resources that its containers had then. */
export function asReported(pod: Pod): Pod {
  const isPending = pod.status?.conditions?.some(({ type }) => type === 'PodResizePending');
  if (pod.status === undefined || !(isPending || isPodTerminal(pod))) return pod;
  const reported = new Map<string, ResourceRequirements | undefined>(
    [...(pod.status.containerStatuses ?? []), ...(pod.status.initContainerStatuses ?? [])].map((status) => [
      status.name,
      status.resources,
    ]),
  );
  const had = (containers: readonly Container[] = []) =>
    containers.map((container) => {
      const resources = reported.get(container.name);
      return resources === undefined ? container : { ...container, resources };
    });
  const { containers, initContainers } = pod.spec;
  const { resources } = pod.status;
  const spec = { containers: had(containers), initContainers: had(initContainers), ...(resources && { resources }) };
  return withResourcesOf(pod, { ...pod, spec });
}

const amountsOf = ({ limits = {}, requests = {} }: ResourceRequirements = {}): string =>
  stableStringify({ limits, requests });

/** The statuses of containers that have not ended, and report other resources than the spec. */
export function unappliedResizes(pod: Pod): ContainerStatus[] {
  const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
  return [...containerStatuses, ...initContainerStatuses].filter(
    ({ name, state, resources }) =>
      state?.terminated === undefined &&
      (resources ?? state?.running) !== undefined &&
      amountsOf(resources) !== amountsOf(findContainer(pod, name)?.resources),
  );
}

const asked = ({ spec }: Pod): string =>
  stableStringify([
    spec.resources,
    spec.volumes?.flatMap(({ name, emptyDir }) => (emptyDir?.sizeLimit ? [name, emptyDir.sizeLimit] : [])) ?? [],
    ...[...(spec.initContainers ?? []), ...spec.containers].map(({ name, resources }) => [name, resources]),
  ]);

/** Whether a pod asks for other resources than `current` has. */
export const isResized = (wanted: Pod, current: Pod): boolean => asked(wanted) !== asked(current);

/** Whether a pod can have other resources than `current` has, beside the others of its node. Undefined: it can. */
export function resizeProblem(
  wanted: Pod,
  current: Pod,
  others: readonly Pod[],
  allocatable: Readonly<Record<string, string>>,
): PendingResize | undefined {
  if (!isResized(wanted, current)) return undefined;
  const [requests, had] = [podRequirements(wanted).requests, podRequirements(current).requests];
  const grows = (['cpu', 'memory'] as const).filter(
    (name) => measures[name](requests?.[name]) > measures[name](had?.[name]),
  );
  if (grows.length === 0) return undefined;
  for (const name of grows) {
    const [requested, capacity] = [measures[name](requests?.[name]), measures[name](allocatable[name])];
    if (requested <= capacity) continue;
    const message = `Node didn't have enough capacity: ${name}, requested: ${requested}, capacity: ${capacity}`;
    return { reason: 'Infeasible', message };
  }
  const problem = refusal(wanted, others, allocatable);
  return problem && { reason: 'Deferred', message: problem.message };
}
