// What is lost when a command ends pods.

import { drainLosses, staysWithNode, temporaryVolumesOf } from '../../daemon/apimachinery/balsa/pod-losses.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { get, type ObjectReference, typedName } from '../objects/objects.ts';
import { checkLosses, ifReadable, type Loss, permanent } from './report.ts';

export async function podsToEvict(client: ControlClient, node: string): Promise<Pod[]> {
  const fieldSelector = `spec.nodeName=${node}`;
  const pods = await apiOf(client).items(resources.pods, { fieldSelector });
  return pods.filter((pod) => !staysWithNode(pod));
}

export const nodePodLosses = (client: ControlClient, node: string): Promise<Loss[]> =>
  checkLosses(async () =>
    drainLosses(await podsToEvict(client, node)).map(({ text, flag }) => (flag === '' ? text : permanent(text))),
  );

/** For a command that deletes the pods of some claims, such as a move. */
export const claimUserLosses = (client: ControlClient, namespace: string, claims: readonly string[]): Promise<Loss[]> =>
  checkLosses(async () => {
    const usesClaim = ({ spec }: Pod): boolean =>
      (spec.volumes ?? []).some((volume) => claims.includes(volume.persistentVolumeClaim?.claimName ?? ''));
    const pods = await apiOf(client).items(resources.pods, { namespace: namespace || 'default' });
    // The server refuses a pod without a controller, unless the command has --force.
    return drainLosses(pods.filter(usesClaim)).map(({ text, flag }) =>
      flag === '--delete-emptydir-data' ? permanent(text) : text,
    );
  });

/** Names the files that a workload's pods take with them. Any other kind has none. */
export function workloadPodLosses(object: KubernetesObject): string[] {
  if (!/^(apps\/|batch\/)?v1$/.test(object.apiVersion ?? '')) return [];

  const { spec } = object as Partial<Deployment>;
  const volumes = temporaryVolumesOf(spec?.template?.spec);
  if (volumes === '' || spec?.replicas === 0) return [];
  return [`each pod of ${typedName(object)} that ends loses the files in its ${volumes}`];
}

export const rolloutLosses = (client: ControlClient, reference: ObjectReference): Promise<Loss[]> =>
  checkLosses(async () => workloadPodLosses((await ifReadable(get<KubernetesObject>(client, reference))) ?? {}));
