// If several classes are marked as default, the newest wins, and Balsa's own classes are newer than any imported one.
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { ingressclasses, storageclasses } from '../../../daemon/apimachinery/types/resources.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import { isOfTraefikRelease } from '../traefik-need.ts';
import type { TypedObject } from './plan.ts';
import type { Target } from './target.ts';

const marks = [
  { type: storageclasses, annotation: 'storageclass.kubernetes.io/is-default-class' },
  { type: ingressclasses, annotation: 'ingressclass.kubernetes.io/is-default-class' },
];

/** Takes the mark off the new cluster's own class, if the old cluster's default has moved. */
export async function keepDefaultClasses(
  target: Target,
  exported: ClusterExport,
  planned: readonly TypedObject[],
): Promise<void> {
  const moved = new Set(planned.map(({ object }) => object.metadata?.uid));
  const createdAt = ({ metadata }: KubernetesObject): number => Date.parse(metadata?.creationTimestamp ?? '');
  for (const { type, annotation } of marks) {
    const isDefault = ({ metadata }: KubernetesObject): boolean => metadata?.annotations?.[annotation] === 'true';
    const [old] = objectsOf<KubernetesObject>(exported, type)
      .filter(isDefault)
      .sort((one, other) => createdAt(other) - createdAt(one));
    // The switch to Traefik hands the mark over itself.
    if (old === undefined || !moved.has(old.metadata?.uid) || isOfTraefikRelease(old)) continue;
    for (const found of await target.list<KubernetesObject>(type)) {
      if (!isDefault(found) || moved.has(found.metadata?.uid)) continue;
      const annotations = { ...found.metadata?.annotations, [annotation]: 'false' };
      await target.store<KubernetesObject>(type, { ...found, metadata: { ...found.metadata, annotations } });
    }
  }
}
