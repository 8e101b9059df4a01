/** A pod's init containers and other containers, as one list. */
import type { Container, ContainerStatus, Pod } from './types/core-v1.ts';

export const containersOf = ({ spec }: Pod): Container[] => [...(spec.initContainers ?? []), ...spec.containers];

export const statusesOf = ({ status }: Pod): ContainerStatus[] =>
  (status?.initContainerStatuses ?? []).concat(status?.containerStatuses ?? []);
