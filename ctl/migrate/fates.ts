// Decides whether each exported object is imported. `migrate check` reports the decisions, and `migrate import` follows them.
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { services } from '../../daemon/apimachinery/types/resources.ts';
import { resourceName } from '../../daemon/client/resource-path.ts';
import { withoutInstaller } from './edits/edited-fields.ts';
import { editedLocalStorage } from './edits/local-storage.ts';
import { type ClusterExport, describeObject, objectsOf, type ResourceType } from './export-file.ts';
import { defaultPolicy, isEditedRbac, isRbac, roleNameOf } from './rbac/policy.ts';
import {
  addonOf,
  bundledTraefik,
  controlPlane,
  packagedNames,
  type ReplacedPart,
  replacedParts,
} from './replaced-parts.ts';
import { hasBundledTraefik, isOfTraefikRelease, objectsNeedingTraefik } from './traefik-need.ts';

export type Fate =
  | { readonly is: 'moves' }
  /** A controller recreates the object from other imported objects. */
  | { readonly is: 'recreated' }
  | { readonly is: 'replaced'; readonly part: ReplacedPart };

export interface FatedObject {
  readonly type: ResourceType;
  readonly object: KubernetesObject;
  readonly fate: Fate;
}

export interface Fates {
  /** In the order of the export. */
  readonly objects: readonly FatedObject[];
  /** If there are any, k3s's Traefik moves with its release, and takes the place of the built-in proxy. */
  readonly needingTraefik: readonly KubernetesObject[];
}

/** These resources hold users' data, so they are imported whoever created them. */
const alwaysMove = new Set(['namespaces', 'persistentvolumes', 'persistentvolumeclaims']);
/** Objects of these resources are imported only if their controller is. */
const followController = new Set(['pods', 'replicasets.apps', 'controllerrevisions.apps', 'jobs.batch']);
const sliceControllers = ['endpointslice-controller.k8s.io', 'endpointslicemirroring-controller.k8s.io'];

function belongsTo(part: ReplacedPart, type: ResourceType, object: KubernetesObject): boolean {
  const { name = '', namespace = '', labels, annotations } = object.metadata ?? {};
  const isMarked = ([key, pattern]: [string, RegExp]): boolean => {
    const value = labels?.[key] ?? annotations?.[key];
    return value !== undefined && pattern.test(value);
  };
  return Boolean(
    part.resources?.test(type.kind === 'CustomResourceDefinition' ? name : resourceName(type)) ||
      (!annotations?.['meta.helm.sh/release-name'] && part.objects?.test(`${type.kind}/${namespace}/${name}`)) ||
      (['', 'kube-system'].includes(namespace) &&
        packagedNames.test(name) &&
        part.addons?.includes(addonOf(object) ?? '')) ||
      Object.entries(part.marks ?? {}).some(isMarked) ||
      part.has?.(object),
  );
}

/** Returns a function that finds the part to which an object itself belongs. */
function partFinder(
  exported: ClusterExport,
  replacesTraefik: boolean,
): (type: ResourceType, object: KubernetesObject) => ReplacedPart | undefined {
  const parts = replacedParts.filter(
    ({ distributions }) => distributions?.includes(exported.source.distribution) ?? true,
  );
  const all = exported.resources.flatMap(({ objects }) => objects);
  const controllerAccounts = new Set(
    all
      .filter(({ metadata }) => metadata?.labels?.['kubernetes.io/bootstrapping'] === 'rbac-defaults')
      .flatMap(({ metadata }) => /^system:controller:(.*)/.exec(metadata?.name ?? '')?.[1] ?? [])
      .map((name) => `kube-system/${name}`),
  );
  // k3s's chart of Traefik's CRDs has those of Gateway API too.
  const groupsInUse = new Set(
    exported.resources.filter(({ objects }) => !objects.every(isOfTraefikRelease)).map(({ type }) => type.group),
  );
  const isCrdInUse = (object: KubernetesObject): boolean =>
    object.kind === 'CustomResourceDefinition' && groupsInUse.has((object as { spec: { group: string } }).spec.group);
  const edited = new Set(editedLocalStorage(exported));
  return (type, object) => {
    if (alwaysMove.has(resourceName(type)) || edited.has(object)) return undefined;
    if (type.kind === 'ServiceAccount' && controllerAccounts.has(keyOf(object))) return controlPlane;
    if (replacesTraefik && isOfTraefikRelease(object) && !isCrdInUse(object)) return bundledTraefik;
    return parts.find((part) => belongsTo(part, type, object));
  };
}

/** A role of the distribution moves if a binding that moves needs it, and Balsa has none of that name. */
function withBoundRoles(objects: readonly FatedObject[]): FatedObject[] {
  const moving = objects.filter(({ fate, object }) => fate.is === 'moves' && isRbac(object));
  const needed = new Set(moving.map(({ object }) => roleNameOf(object)).filter((name) => !defaultPolicy().has(name)));
  return objects.map((one) => (needed.has(describeObject(one.object)) ? { ...one, fate: { is: 'moves' } } : one));
}

export function fatesOf(exported: ClusterExport): Fates {
  const needingTraefik = objectsNeedingTraefik(exported);
  const partOf = partFinder(exported, hasBundledTraefik(exported) && needingTraefik.length === 0);
  const all = exported.resources.flatMap(({ type, objects }) => objects.map((object) => ({ type, object })));
  const byUid = new Map(all.map((one) => [one.object.metadata?.uid, one]));
  const selecting = new Set(
    objectsOf(exported, services)
      .filter(({ spec }) => Object.keys(spec.selector ?? {}).length > 0)
      .map(keyOf),
  );

  /** `depth` ends a circle of owners. */
  function replacedBy({ type, object }: (typeof all)[number], depth = 0): ReplacedPart | undefined {
    const follows = followController.has(resourceName(type)) && depth < 4;
    const controller = follows ? byUid.get(controllerOf(object)?.uid ?? '') : undefined;
    return partOf(type, object) ?? (controller && replacedBy(controller, depth + 1));
  }

  const isRecreated: Readonly<Record<string, (object: KubernetesObject) => boolean>> = {
    endpoints: (endpoints) => selecting.has(keyOf(endpoints)),
    'endpointslices.discovery.k8s.io': ({ metadata }) =>
      sliceControllers.includes(metadata?.labels?.['endpointslice.kubernetes.io/managed-by'] ?? ''),
    'resourceclaims.resource.k8s.io': (claim) => controllerOf(claim)?.kind === 'Pod',
  };

  const objects = all.map((one): FatedObject => {
    const part = replacedBy(one);
    if (
      part !== undefined &&
      !(isRbac(one.object) && isEditedRbac(withoutInstaller(one.object, exported.source.distribution)))
    )
      return { ...one, fate: { is: 'replaced', part } };
    return { ...one, fate: { is: isRecreated[resourceName(one.type)]?.(one.object) ? 'recreated' : 'moves' } };
  });
  return { objects: withBoundRoles(objects), needingTraefik };
}
