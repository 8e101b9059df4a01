import { isSidecar } from './host-ports.ts';
import { parseQuantity } from './quantity.ts';
import type { Container, ContainerStatus, Pod, ResourceRequirements } from './types/core-v1.ts';

type List = Readonly<Record<string, string>>;

/** The greatest amount of each name. */
function greatest(lists: readonly (List | undefined)[]): Record<string, string> {
  const result: Record<string, string> = {};
  for (const list of lists) {
    for (const name in list) {
      const known = result[name];
      const amount = list[name]!;
      if (known === undefined || (known !== amount && parseQuantity(known).compare(parseQuantity(amount)) < 0)) {
        result[name] = amount;
      }
    }
  }
  return result;
}

interface Reported {
  /** The resources that are in effect. */
  readonly resources?: ResourceRequirements;
  /** The resources that the node has allocated. */
  readonly allocatedResources?: List;
}

function held(
  wanted: ResourceRequirements | undefined,
  { resources, allocatedResources }: Reported,
  isRefused: boolean,
): ResourceRequirements {
  const asked = isRefused ? undefined : wanted;
  return {
    requests: greatest([asked?.requests, resources?.requests, allocatedResources]),
    limits: greatest([asked?.limits, resources?.limits]),
  };
}

/** At pod level, only the resources that the spec names count. The others come from the containers. */
function heldAsWhole(wanted: ResourceRequirements, reported: Reported, isRefused: boolean): ResourceRequirements {
  const { requests, limits } = held(wanted, reported, isRefused);
  const named = (list: List | undefined, names: List | undefined) =>
    Object.fromEntries(Object.entries(list ?? {}).filter(([name]) => names?.[name] !== undefined));
  return { requests: named(requests, wanted.requests), limits: named(limits, wanted.limits) };
}

/**
 * The spec of a pod with the resources that it holds: while it is being resized the greatest of what it asks for, what its
 * node has set aside and what is in force. What the node can never give does not count, and with `onlyGranted`
 * neither does what it has not given yet.
 */
export function heldResources({ spec, status }: Pod, onlyGranted: boolean = false): Pod['spec'] {
  const reports = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  if (status?.resources === undefined && !reports.some(({ resources }) => resources !== undefined)) return spec;
  const isRefused =
    onlyGranted ||
    status?.conditions?.some(({ type, reason }) => type === 'PodResizePending' && reason === 'Infeasible') === true;
  const byName = new Map<string, ContainerStatus>(reports.map((report) => [report.name, report]));
  const holding = (container: Container): Container => {
    const report = byName.get(container.name);
    if (report?.resources === undefined) return container;
    return { ...container, resources: held(container.resources, report, isRefused) };
  };
  return {
    ...spec,
    containers: spec.containers.map(holding),
    ...(spec.initContainers && {
      // Only a sidecar's status counts. The other init containers end before the pod runs.
      initContainers: spec.initContainers.map((one) => (isSidecar(one) ? holding(one) : one)),
    }),
    ...(spec.resources && status?.resources && { resources: heldAsWhole(spec.resources, status, isRefused) }),
  };
}
