// Which objects an import stores, and in what form. It does no I/O.
import { copyJson } from '../../../daemon/apimachinery/json-value.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import type { ClusterExport, ResourceType } from '../export-file.ts';
import { isRbac, withRightsOfComponents } from '../rbac/policy.ts';
import { isOfTraefikRelease } from '../traefik-need.ts';
import { adapter } from './adapt.ts';
import type { Notes } from './notes.ts';

export interface TypedObject {
  readonly type: ResourceType;
  readonly object: KubernetesObject;
}

export interface PlanInput {
  readonly exported: ClusterExport;
  readonly moving: readonly TypedObject[];
  /** The new cluster's objects, by `placeOf`. */
  readonly existing: ReadonlyMap<string, KubernetesObject>;
  /** The places of objects that the new cluster has refused. */
  readonly skipped: ReadonlySet<string>;
  /** From the old nodes' names to those of their successors. */
  readonly nodes: ReadonlyMap<string, string>;
  readonly notes: Notes;
}

export const placeOf = ({ type, object }: TypedObject): string => `${resourceName(type)}/${keyOf(object)}`;

export const plannedOf = <T extends KubernetesObject>(planned: readonly TypedObject[], type: Resource<T>): T[] =>
  planned.filter((one) => resourceName(one.type) === resourceName(type)).map(({ object }) => object as T);

const uidOf = ({ metadata }: KubernetesObject): string => metadata?.uid ?? '';

/** These resources hold no data, so an object of the old cluster replaces its namesake in the new one. */
const replaceable =
  /^(serviceaccounts|services|.*\.(rbac\.authorization|scheduling|node|flowcontrol\.apiserver|apiregistration)\.k8s\.io|(storage|ingress|gateway)classes\..*)$/;
/** A deletion that a pod has held up may be a mistake, and their files are the only copy. */
const volumeResources = new Set(['persistentvolumes', 'persistentvolumeclaims']);
const madeByController = new Set(['pods', 'replicasets.apps', 'controllerrevisions.apps', 'jobs.batch']);

type Predicate = (one: TypedObject) => boolean;

/** Extends `holds` to the pods, ReplicaSets, revisions and Jobs of an object. */
function withControlled(all: readonly TypedObject[], holds: Predicate): Predicate {
  const byUid = new Map(all.map((one) => [uidOf(one.object), one]));
  /** `depth` ends a circle of owners. */
  function follows(one: TypedObject, depth: number): boolean {
    if (holds(one)) return true;
    const controller = byUid.get(controllerOf(one.object)?.uid ?? '');
    if (controller === undefined || !madeByController.has(resourceName(one.type)) || depth > 4) return false;
    return !controller.object.metadata?.finalizers?.includes('orphan') && follows(controller, depth + 1);
  }
  return (one) => follows(one, 0);
}

/** Returns a test of whether an object was being deleted, directly or with an object that it belongs to. */
function deletionFinder(all: readonly TypedObject[]): Predicate {
  const deleted = new Set(all.filter(({ object }) => object.metadata?.deletionTimestamp).map(placeOf));
  return withControlled(all, (one) => {
    const resource = resourceName(one.type);
    return (
      deleted.has(`namespaces/${one.object.metadata?.namespace}`) ||
      deleted.has(`customresourcedefinitions.apiextensions.k8s.io/${resource}`) ||
      (deleted.has(placeOf(one)) && !volumeResources.has(resource))
    );
  });
}

/** Finds k3s's Traefik, if the new cluster has installed its own: two releases must not mix. Its addresses, data and CRDs move. */
function secondTraefikFinder(all: readonly TypedObject[], existing: PlanInput['existing']): Predicate {
  const found = existing.get('helmcharts.helm.cattle.io/kube-system/traefik');
  if (found === undefined || all.some(({ object }) => uidOf(object) === uidOf(found))) return () => false;
  const stays = ['Service', 'PersistentVolumeClaim', 'CustomResourceDefinition'];
  return withControlled(all, ({ type, object }) => isOfTraefikRelease(object) && !stays.includes(type.kind));
}

/** A namespace keeps the UID that it has here: that of kube-system identifies the cluster in a backup repository. */
function mergeNamespace(object: KubernetesObject, { metadata: found = {} }: KubernetesObject): void {
  const { labels, annotations } = object.metadata ?? {};
  Object.assign(object.metadata!, {
    uid: found.uid,
    creationTimestamp: found.creationTimestamp,
    labels: { ...found.labels, ...labels },
    annotations: { ...found.annotations, ...annotations },
  });
}

/** The garbage collector would delete an object whose owners are all missing. */
function keepOwnersThatExist(object: KubernetesObject, newUids: ReadonlyMap<string, string>, notes: Notes): void {
  const metadata = object.metadata!;
  const owners = metadata.ownerReferences;
  if (owners === undefined) return;
  const kept = owners.flatMap((owner) => (newUids.has(owner.uid) ? { ...owner, uid: newUids.get(owner.uid)! } : []));
  if (kept.length < owners.length) notes.add('These lose their owner, which was not imported', object);
  if (kept.length > 0) metadata.ownerReferences = kept;
  else delete metadata.ownerReferences;
}

/** A volume whose claim is missing would be released, and its files deleted. */
function retainUnclaimed(volume: PersistentVolume, newUids: ReadonlyMap<string, string>, notes: Notes): void {
  const { spec } = volume;
  const claimUid = spec?.claimRef?.uid;
  if (!claimUid || newUids.get(claimUid) === claimUid || spec.persistentVolumeReclaimPolicy === 'Retain') return;
  spec.persistentVolumeReclaimPolicy = 'Retain';
  notes.add('These volumes get the reclaim policy Retain, because their claims did not move', volume);
}

export function planObjects({ exported, moving, existing, skipped, nodes, notes }: PlanInput): TypedObject[] {
  const all = exported.resources.flatMap(({ type, objects }) => objects.map((object) => ({ type, object })));
  const [isDeleted, isSecondTraefik] = [deletionFinder(all), secondTraefikFinder(all, existing)];
  const adapt = adapter(exported, nodes, notes);
  /** By the UID in the old cluster, for each object that the new one will have. */
  const newUids = new Map<string, string>();
  const planned = moving.flatMap((one): TypedObject[] => {
    const { type } = one;
    if (skipped.has(placeOf(one))) return [];
    if (isSecondTraefik(one)) {
      notes.add("The new cluster's Traefik stays, and takes the place of the old one");
      return [];
    }
    if (isDeleted(one)) {
      notes.add('These were being deleted, and are left out', one.object);
      return [];
    }
    const found = existing.get(placeOf(one));
    const isTaken = found !== undefined && uidOf(found) !== uidOf(one.object) && !replaceable.test(resourceName(type));
    newUids.set(uidOf(one.object), uidOf(isTaken ? found : one.object));
    if (isTaken && resourceName(type) !== 'namespaces') {
      notes.add('The new cluster has its own of these, which stay as they are', one.object);
      return [];
    }
    const object = copyJson(isRbac(one.object) ? withRightsOfComponents(one.object) : one.object);
    if (object.metadata?.deletionTimestamp) notes.add('These were being deleted, but hold data, and are kept', object);
    for (const field of ['resourceVersion', 'selfLink', 'deletionTimestamp', 'deletionGracePeriodSeconds'] as const)
      delete object.metadata![field];
    if (isTaken) mergeNamespace(object, found);
    adapt(type, object);
    return [{ type, object }];
  });
  for (const { type, object } of planned) {
    keepOwnersThatExist(object, newUids, notes);
    if (resourceName(type) === 'persistentvolumes') retainUnclaimed(object as PersistentVolume, newUids, notes);
  }
  return planned;
}
