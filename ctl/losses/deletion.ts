// What goes with a deleted object, besides the object itself.

import { type HelmChart, releaseNameAnnotation } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import { temporaryVolumesOf } from '../../daemon/apimachinery/balsa/pod-losses.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { CustomResourceDefinition } from '../../daemon/apimachinery/types/apiextensions-v1.ts';
import type { Namespace, Node, PersistentVolume, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { Addressable } from '../../daemon/client/resource-path.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { get, list, type ObjectReference, typedName } from '../objects/objects.ts';
import { claimLosses, claimsDeletedWith, claimsIn } from './claims.ts';
import { lossOfVolume } from './erased-volumes.ts';
import { nodePodLosses, workloadPodLosses } from './pods.ts';
import { checkLosses, ifReadable, type Loss, nameList, textOfLoss } from './report.ts';

/** The resources by which a user recognizes what a namespace is for. */
const namedContents: readonly Addressable[] = [
  resources.deployments,
  resources.statefulsets,
  resources.daemonsets,
  resources.cronjobs,
  resources.jobs,
  resources.pods,
  resources.services,
];

async function namespaceLosses(client: ControlClient, { metadata }: Namespace): Promise<Loss[]> {
  const namespace = metadata.name ?? '';
  const lists = await Promise.all(
    namedContents.map((resource) => ifReadable(apiOf(client).items(resource, { namespace }))),
  );
  const unowned = lists.flatMap((objects) => objects ?? []).filter((one) => !one.metadata?.ownerReferences?.length);
  const including = unowned.length > 0 ? `, including ${nameList(unowned.map(typedName))}` : '';
  return [
    `this deletes everything in the namespace ${namespace}${including}`,
    ...(await claimLosses(client, await claimsIn(client, namespace))),
  ];
}

async function crdLosses(client: ControlClient, { metadata, spec }: CustomResourceDefinition): Promise<Loss[]> {
  const objects = await list(client, { resource: metadata.name ?? '', allNamespaces: true });
  if (objects.length === 0) return [];

  const names = objects.map((one) => [one.metadata?.namespace, one.metadata?.name].filter(Boolean).join('/'));
  return [`this deletes every ${spec.names.kind}: ${nameList(names)}`, ...(await ownedClaimLosses(client, objects))];
}

async function helmChartLosses(client: ControlClient, { metadata, spec }: HelmChart): Promise<Loss[]> {
  if (metadata.annotations?.['helmcharts.helm.cattle.io/unmanaged'] !== undefined) return [];

  const namespace = spec?.targetNamespace || metadata.namespace;
  const isUninstalled = (object: KubernetesObject): boolean => {
    const annotations = object.metadata?.annotations ?? {};
    return (
      annotations[releaseNameAnnotation] === metadata.name &&
      annotations['meta.helm.sh/release-namespace'] === namespace &&
      annotations['helm.sh/resource-policy'] !== 'keep'
    );
  };
  // A chart can contain a Namespace, which takes all its claims with it.
  const namespaces = (await apiOf(client).items(resources.namespaces)).filter(isUninstalled);
  const isDeleted = (object: KubernetesObject): boolean =>
    isUninstalled(object) || namespaces.some((one) => one.metadata?.name === object.metadata?.namespace);

  const claims = await claimsDeletedWith(client, await claimsIn(client), isDeleted);
  return [
    `this uninstalls the Helm release ${namespace}/${metadata.name}, and deletes its objects`,
    ...(await claimLosses(client, claims)),
  ];
}

function volumeLosses(_: ControlClient, volume: PersistentVolume): Loss[] {
  const { spec, status } = volume;
  if (spec.persistentVolumeReclaimPolicy !== 'Delete') return [];

  const when =
    status?.phase === 'Bound' ? `, once its claim ${spec.claimRef?.namespace}/${spec.claimRef?.name} is gone` : '';
  return [lossOfVolume(volume, when)];
}

function podLosses(_: ControlClient, { metadata, spec }: Pod): string[] {
  const volumes = temporaryVolumesOf(spec);
  return volumes === '' ? [] : [`pod ${metadata.namespace}/${metadata.name} loses the files in its ${volumes}`];
}

const nodeLosses = async (client: ControlClient, { metadata: { name = '' } }: Node): Promise<Loss[]> => [
  `this deletes the labels and taints of ${name}, and its pods without a drain`,
  ...(await nodePodLosses(client, name)),
];

const lossesByType: Readonly<Record<string, (client: ControlClient, object: never) => Loss[] | Promise<Loss[]>>> = {
  namespace: namespaceLosses,
  node: nodeLosses,
  persistentvolume: volumeLosses,
  pod: podLosses,
  'customresourcedefinition.apiextensions.k8s.io': crdLosses,
  'helmchart.helm.cattle.io': helmChartLosses,
};

/** Any kind can own claims: a StatefulSet with `whenDeleted: Delete` does, and so do the databases of many operators. */
async function ownedClaimLosses(
  client: ControlClient,
  objects: readonly KubernetesObject[],
  namespace?: string,
): Promise<Loss[]> {
  const uids = new Set(objects.map(({ metadata }) => metadata?.uid));
  const claims = await claimsIn(client, namespace);
  return claimLosses(client, await claimsDeletedWith(client, claims, ({ metadata }) => uids.has(metadata?.uid)));
}

/** `target` has a name or a selector. If it is missing or forbidden, the deletion itself says so. */
export const deletionLosses = (
  client: ControlClient,
  target: ObjectReference & { readonly labelSelector?: string },
): Promise<Loss[]> =>
  checkLosses(async () => {
    const read = target.name === '' ? list(client, target) : Promise.all([get<KubernetesObject>(client, target)]);
    const objects = await ifReadable<readonly KubernetesObject[]>(read);
    if (!objects?.length) return [];

    const losses: Loss[] = [];
    for (const object of objects) {
      const [type = ''] = typedName(object).split('/');
      const search = own(lossesByType, type) ?? (() => workloadPodLosses(object));
      losses.push(...(await checkLosses(async () => search(client, object as never))));
    }
    losses.push(...(await checkLosses(() => ownedClaimLosses(client, objects, objects[0]?.metadata?.namespace))));
    return [...new Map(losses.map((loss) => [textOfLoss(loss), loss])).values()];
  });
