import type { KubernetesObject, Resource } from '../../../../../daemon/apimachinery/resource.ts';
import type { ClusterState, Write } from '../cluster-state.ts';

export interface Invariant {
  /** What holds. */
  readonly name: string;
  readonly kind: string | undefined;
  /** `state` includes the write. */
  isBrokenBy(write: Write, state: ClusterState): boolean;
}

/** An invariant that only writes of `resource` can break; undefined: those of any. */
export const invariant = <T extends KubernetesObject>(
  name: string,
  resource: Resource<T> | undefined,
  isBrokenBy: (write: Write<T>, state: ClusterState) => boolean,
): Invariant => ({ name, kind: resource?.kind, isBrokenBy: isBrokenBy as Invariant['isBrokenBy'] });

export const hasDuplicate = (values: readonly unknown[]): boolean => new Set(values).size < values.length;
export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
