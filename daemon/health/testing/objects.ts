import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ListSource } from '../judge.ts';

/** Serves each source from the objects of its kind. */
export const listOf =
  (objects: readonly KubernetesObject[]): ListSource =>
  async (source) =>
    objects.filter(({ kind }) => kind === source.kind).map((object) => source.keep?.(object) ?? object);
