// Runs the scheduler's own rules on objects that balsactl has read.
import { takeTurns } from '../../daemon/apimachinery/balsa/successors.ts';
import { isPodTerminal } from '../../daemon/apimachinery/conditions.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { Node, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../daemon/client/api-client.ts';
import { IndexedCache } from '../../daemon/client/indexed-cache.ts';
import type { Informer } from '../../daemon/client/informer.ts';
import { NominatedPods } from '../../daemon/scheduler/nominated-pods.ts';
import { type Cycle, isRejection } from '../../daemon/scheduler/plugin.ts';
import { defaultPlugins } from '../../daemon/scheduler/plugins.ts';
import { podInfoOf } from '../../daemon/scheduler/pod-info.ts';
import { PodPlacer } from '../../daemon/scheduler/schedule-pod.ts';
import { SchedulerCache } from '../../daemon/scheduler/scheduler-cache.ts';
import { listedResources, type SchedulerListers } from '../../daemon/scheduler/scheduler-listers.ts';
import { objectionsFor, type Refusal } from './objections.ts';

interface ClusterObjects {
  /** False for a quick survey, which simulates nothing. */
  readonly thorough: boolean;
  /** Undefined: the objects are not known. */
  list<T extends KubernetesObject>(resource: Resource<T>): readonly T[] | undefined;
}

/** Listers that ask for a resource when a filter first uses it. `onUnknown` is called for one that is not known. */
function listersOf(facts: ClusterObjects, onUnknown: () => void): SchedulerListers {
  const informerOf = (resource: Resource): Informer<KubernetesObject> => {
    const objects = facts.list(resource);
    if (objects === undefined) onUnknown();
    const lister = new IndexedCache<KubernetesObject>();
    for (const object of objects ?? []) lister.set(keyOf(object), object);
    return { lister, hasSynced: () => true, addHandler: () => () => {}, addIndex: lister.addIndex.bind(lister) };
  };
  const listers = {};
  for (const [name, resource] of Object.entries<Resource>(listedResources)) {
    let informer: Informer<KubernetesObject> | undefined;
    Object.defineProperty(listers, name, { get: () => (informer ??= informerOf(resource)) });
  }
  return listers as SchedulerListers;
}

function newCache(facts: ClusterObjects): SchedulerCache | undefined {
  const nodes = facts.list(resources.nodes);
  const pods = facts.list(resources.pods);
  if (nodes === undefined || pods === undefined) return undefined;

  const cache = new SchedulerCache();
  for (const node of nodes) cache.setNode(node);
  for (const pod of pods) if (pod.spec.nodeName && !isPodTerminal(pod)) cache.setPod(pod);
  return cache;
}

const caches = new WeakMap<readonly Pod[], SchedulerCache | undefined>();

/** One cache serves all questions about the same list of pods, so it must not be changed. */
function sharedCache(facts: ClusterObjects): SchedulerCache | undefined {
  const pods = facts.list(resources.pods) ?? [];
  caches.set(pods, caches.get(pods) ?? newCache(facts));
  return caches.get(pods);
}

/** Filters make no requests. */
const client = {} as ApiClient;

function refusalsIn(cycle: Cycle): Refusal[] {
  const filters = defaultPlugins.flatMap((plugin) => plugin.filterFor?.(cycle) ?? []);
  // A DaemonSet's pod is for one node.
  const candidates = cycle.cache.nodes.filter(({ name }) =>
    filters.every((one) => isRejection(one) || (one.only?.has(name) ?? true)),
  );
  return candidates
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
    .map((node) => ({
      node: node.name,
      objections: filters
        .flatMap((filter) => (isRejection(filter) ? filter : filter.filter(node)) ?? [])
        .flatMap((rejection) => objectionsFor(cycle, node, rejection)),
    }));
}

function runFilters(pod: Pod, facts: ClusterObjects, without?: Pod): readonly Refusal[] {
  if (!facts.thorough || pod.spec.schedulerName !== 'default-scheduler') return [];
  const cache = without ? newCache(facts) : sharedCache(facts);
  if (cache === undefined) return [];
  if (without) cache.removePod(podInfoOf(without).uid);

  let isKnown = true;
  const listers = listersOf(facts, () => {
    isKnown = false;
  });
  const refusals = refusalsIn({ pod: podInfoOf(pod), cache, listers, client });
  return isKnown ? refusals : [];
}

export const fitsInPlaceOf = (pod: Pod, other: Pod, facts: ClusterObjects): boolean =>
  runFilters(pod, facts, other).some(({ objections }) => objections.length === 0);

/**
 * Runs the scheduler's filters for a pod, and returns all objections of each node. Undefined if the cluster cannot be read,
 * or if the filters do not explain the refusal, as with another scheduler's rules.
 */
export function refusalsOf(pod: Pod, facts: ClusterObjects): readonly Refusal[] | undefined {
  const partner = facts.list(resources.pods)?.find((other) => !isPodTerminal(other) && takeTurns(pod, other));
  const refusals = runFilters(pod, facts, partner);
  return refusals.length > 0 && refusals.every(({ objections }) => objections.length > 0) ? refusals : undefined;
}

/** A replacement gets new ephemeral volumes and devices, so the old pod's do not tie it to the node. */
function replacementOf({ metadata, spec }: Pod): Pod {
  const volumes = spec.volumes?.filter(({ ephemeral }) => !ephemeral);
  const resourceClaims = spec.resourceClaims?.filter(({ resourceClaimName }) => resourceClaimName);
  return { metadata, spec: { ...spec, nodeName: undefined, volumes, resourceClaims } };
}

/**
 * Places the replacements of a lost node's pods one after the other, without preemption, so that each takes up room.
 * Returns the pods that are left over, with the other nodes' objections.
 */
export function podsWithoutPlace(lost: Node, pods: readonly Pod[], facts: ClusterObjects): Map<Pod, Refusal[]> {
  const cache = newCache(facts);
  if (cache === undefined) return new Map();

  // A lost node still counts as a domain of a topology spread. It gets no pod, not even one that tolerates all taints.
  const taints = [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }];
  cache.setNode({ ...lost, spec: { taints }, status: { allocatable: { pods: '0' } } });
  for (const pod of pods) {
    cache.removePod(podInfoOf(pod).uid);
    // Nothing ends a ReplicaSet's old pod, so it still counts for the affinities of others.
    const metadata = { ...pod.metadata, uid: `old-${pod.metadata.uid}`, deletionTimestamp: new Date().toISOString() };
    if (controllerOf(pod)?.kind === 'ReplicaSet') cache.setPod({ metadata, spec: { ...pod.spec, volumes: [] } });
  }

  const listers = listersOf(facts, () => {});
  const placer = new PodPlacer({ plugins: defaultPlugins, nominated: new NominatedPods(), random: () => 1 });
  const cycleOf = (pod: Pod): Cycle => ({ pod: podInfoOf(replacementOf(pod)), cache, listers, client });
  const place = (cycle: Cycle): boolean => {
    const result = placer.place(cycle);
    if ('node' in result) cache.assume(cycle.pod, result.node.name);
    return 'node' in result;
  };

  // A pod with an affinity may fit only after another has been placed.
  let left = pods.toSorted((a, b) => podInfoOf(b).priority - podInfoOf(a).priority);
  for (let before = Infinity; left.length < before;) {
    before = left.length;
    left = left.filter((pod) => !place(cycleOf(pod)));
  }
  return new Map(left.map((pod) => [pod, refusalsIn(cycleOf(pod)).filter(({ node }) => node !== lost.metadata.name)]));
}
