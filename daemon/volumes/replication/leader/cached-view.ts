import { claimsOf, isActive } from '../../../apimachinery/claim-users.ts';
import { isPodTerminal } from '../../../apimachinery/conditions.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type { PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import { namespaces, nodes, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../../../client/informer.ts';
import type { ClusterView } from '../rules/cluster-view.ts';

const claimIndex = 'replication-claim';

const claimKeysOfPod = (pod: Pod): string[] => claimsOf(pod).map((claim) => `${pod.metadata.namespace}/${claim}`);

/** A released volume still names its claim, and a new claim may have that name. */
const claimKeysOfVolume = ({ spec: { claimRef }, status }: PersistentVolume): string[] =>
  claimRef === undefined || ['Released', 'Failed'].includes(status?.phase ?? '')
    ? []
    : [`${claimRef.namespace}/${claimRef.name}`];

const byName = <T extends KubernetesObject>({ lister }: Informer<T>): Map<string, T> =>
  new Map(lister.list().map((object) => [keyOf(object), object]));

export function cachedView(informers: SharedInformers): ClusterView {
  const nodeInformer = informers.informer(nodes);
  const namespaceInformer = informers.informer(namespaces);
  const podInformer = informers.informer(pods);
  const volumeInformer = informers.informer(persistentvolumes);
  podInformer.addIndex(claimIndex, (pod) => (isPodTerminal(pod) ? [] : claimKeysOfPod(pod)));
  volumeInformer.addIndex(claimIndex, claimKeysOfVolume);

  return {
    node: (name) => nodeInformer.lister.get(name),
    podsOf: (volume) => claimKeysOfVolume(volume).flatMap((key) => podInformer.lister.byIndex(claimIndex, key)),
    volumesOf: (pod) => claimKeysOfPod(pod).flatMap((key) => volumeInformer.lister.byIndex(claimIndex, key)),
    surroundings: () => ({
      pods: podInformer.lister.list().filter((pod) => isActive(pod) && pod.metadata.deletionTimestamp === undefined),
      nodes: byName(nodeInformer),
      namespaces: byName(namespaceInformer),
    }),
  };
}
