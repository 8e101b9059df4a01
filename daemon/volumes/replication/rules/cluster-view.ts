// What the leader's plans for replicated volumes know of the cluster.
import type { Node, PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import type { Surroundings } from '../../operations/rules/move-target.ts';

export interface ClusterView {
  node(name: string): Node | undefined;
  /** The unfinished pods that name the volume's claim, with or without a node. */
  podsOf(volume: PersistentVolume): readonly Pod[];
  /** The volumes of the pod's bound claims. */
  volumesOf(pod: Pod): readonly PersistentVolume[];
  /** This walks over all pods. */
  surroundings(): Surroundings;
}

/** The other volumes of the volume's pods. */
export function siblingsOf(volume: PersistentVolume, view: ClusterView): PersistentVolume[] {
  const volumes = new Set(view.podsOf(volume).flatMap((pod) => view.volumesOf(pod)));
  return [...volumes].filter(({ metadata }) => metadata.name !== volume.metadata.name);
}
