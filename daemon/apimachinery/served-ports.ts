import type { ContainerPort, Pod } from './types/core-v1.ts';

/** The ports of a pod's containers and sidecars. */
export function servedPortsOf({ spec }: Pod): ContainerPort[] {
  const sidecars = (spec?.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [...(spec?.containers ?? []), ...sidecars].flatMap(({ ports = [] }) => ports);
}
