// What is lost when a command ends pods.
import { evictionLosses, staysWithNode, temporaryVolumesOf } from '../../daemon/apimachinery/balsa/pod-losses.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { get, list, type ObjectReference, typedName } from '../objects/objects.ts';
import { checkLosses, ifReadable } from './report.ts';

export const drainLosses = (client: ControlClient, node: string): Promise<string[]> =>
  checkLosses(async () => {
    const fieldSelector = `spec.nodeName=${node}`;
    const pods = await list<Pod>(client, { resource: 'pods', allNamespaces: true, fieldSelector });
    return evictionLosses(pods.filter((pod) => !staysWithNode(pod)));
  });

/** For a command that deletes the pods of some claims, such as a move. */
export const claimUserLosses = (
  client: ControlClient,
  namespace: string,
  claims: readonly string[],
): Promise<string[]> =>
  checkLosses(async () => {
    const usesClaim = ({ spec }: Pod): boolean =>
      (spec.volumes ?? []).some((volume) => claims.includes(volume.persistentVolumeClaim?.claimName ?? ''));
    const pods = await list<Pod>(client, { resource: 'pods', namespace });
    return evictionLosses(pods.filter(usesClaim));
  });

/** Names the files that a workload's pods take with them. Any other kind has none. */
export function workloadPodLosses(object: KubernetesObject): string[] {
  if (!/^(apps\/|batch\/)?v1$/.test(object.apiVersion ?? '')) return [];

  const { spec } = object as Partial<Deployment>;
  const volumes = temporaryVolumesOf(spec?.template?.spec);
  if (volumes === '' || spec?.replicas === 0) return [];
  return [`each pod of ${typedName(object)} that ends loses the files in its ${volumes}`];
}

export const rolloutLosses = (client: ControlClient, reference: ObjectReference): Promise<string[]> =>
  checkLosses(async () => workloadPodLosses((await ifReadable(get<KubernetesObject>(client, reference))) ?? {}));
