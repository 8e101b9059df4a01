import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import { nodes } from '../../daemon/apimachinery/types/resources.ts';
import type { NodeLookup } from '../../daemon/volumes/replication/rules/copy-health.ts';

/** Objects that have been read. Undefined means unknown, and null means absent. */
export interface Objects {
  readonly now: number;
  get<T extends KubernetesObject>(
    resource: Resource<T>,
    namespace: string | undefined,
    name: string,
    options: { optional: true },
  ): T | null | undefined;
  list<T extends KubernetesObject>(
    resource: Resource<T>,
    selection: { nodeName?: string; namespace?: string; optional?: true },
  ): readonly T[] | undefined;
}

export const nodesIn =
  (objects: Objects): NodeLookup =>
  (name) =>
    objects.get(nodes, undefined, name, { optional: true });
