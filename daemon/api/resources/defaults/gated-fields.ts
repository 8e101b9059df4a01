// Drops the fields whose feature gates are off in Kubernetes, as its API does.
import type { Container, PodSpec } from '../../../apimachinery/types/core-v1.ts';

/** Looks first, because a `delete` is slow even where there is nothing to delete. */
export function drop<T extends object>(holder: T | undefined, name: keyof T): void {
  if (holder?.[name] !== undefined) delete holder[name];
}

export function dropGatedOfContainer(container: Container): void {
  drop(container, 'hostCgroupNamespace');
  drop(container.securityContext, 'cgroupOptions');
  for (const mount of container.volumeMounts ?? []) drop(mount, 'bindMountOptions');
}

export function dropGatedOfPod(spec: PodSpec): void {
  drop(spec, 'evictionResponders');
  // Validation refuses any other network: a pod that asks for isolation must not run without it.
  if (spec.podNetwork === 'Default') delete spec.podNetwork;
}
