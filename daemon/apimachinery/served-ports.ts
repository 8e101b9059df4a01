import { isSidecar } from './host-ports.ts';
import type { ContainerPort, Pod } from './types/core-v1.ts';

/** The ports of a pod's containers and sidecars. */
export function servedPortsOf({ spec }: Pod): ContainerPort[] {
  const sidecars = (spec?.initContainers ?? []).filter(isSidecar);
  return [...(spec?.containers ?? []), ...sidecars].flatMap(({ ports = [] }) => ports);
}
