import { keyOf } from '../../apimachinery/object-key.ts';
import {
  awaitsClaim,
  claimKeysOf,
  claimNameOf,
  maxClaimConsumers,
  ownerProblem,
} from '../../apimachinery/resource-claims.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import type { AllocationResult, ResourceClaim } from '../../apimachinery/types/resource-v1.ts';
import type { ClusterEvent } from '../cluster-event.ts';
import { allocationOf } from '../devices/allocation-result.ts';
import { allocate, type Choice } from '../devices/allocator.ts';
import type { AssumedClaim } from '../devices/assumed-claims.ts';
import { allocatedVersion, deallocateClaim, reserveClaim } from '../devices/claim-writes.ts';
import { Pools, selectsNode } from '../devices/pools.ts';
import { type Alternative, requestsOf } from '../devices/requests.ts';
import { AllocationError, SearchBudget } from '../devices/search-budget.ts';
import type { NodeInfo } from '../node-info.ts';
import {
  type Cycle,
  type NodeFilter,
  type Rejection,
  type Reservation,
  rejection,
  type SchedulerPlugin,
} from '../plugin.ts';

const cannotAllocate = rejection('cannot allocate all claims', true);
const notOnNode = rejection('resourceclaim not available on the node', true);
const inUse = rejection('resourceclaim in use', true);

interface PodClaim {
  readonly claim: ResourceClaim;
  /** Stored or assumed; undefined if the claim is yet to be allocated. */
  readonly allocation: AllocationResult | undefined;
  /** The uids of its consumers, stored or assumed, other than the pod. */
  readonly others: ReadonlySet<string>;
  readonly isAssumed: boolean;
}

/** The pod's claims, or why no node can be tried yet. */
function claimsOf({ pod: { pod, namespace, uid }, listers, cache }: Cycle): PodClaim[] | Rejection {
  const claims = new Map<string, PodClaim>();
  for (const entry of pod.spec.resourceClaims ?? []) {
    if (awaitsClaim(pod, entry))
      return rejection(`pod "${namespace}/${pod.metadata.name}": ResourceClaim not created yet`, true);
    const name = claimNameOf(pod, entry);
    if (name === undefined) continue;
    const claim = listers.resourceClaims.lister.get(`${namespace}/${name}`);
    if (claim === undefined) return rejection(`could not find ResourceClaim "${namespace}/${name}"`, true);
    if (claim.metadata.deletionTimestamp !== undefined)
      return rejection(`resourceclaim "${name}" is being deleted`, true);
    const problem = ownerProblem(pod, entry, claim);
    if (problem !== undefined) return rejection(problem, true);
    const assumed = cache.assumedClaims.of(claim);
    const others = new Set([
      ...(claim.status?.reservedFor ?? []).map((consumer) => consumer.uid),
      ...assumed.map(({ podUid }) => podUid),
    ]);
    others.delete(uid);
    if (others.size >= maxClaimConsumers) return inUse;
    const allocation = assumed[0]?.allocation ?? claim.status?.allocation;
    claims.set(name, { claim, allocation, others, isAssumed: assumed.length > 0 });
  }
  return [...claims.values()];
}

/** Finds devices for the claims of one pod, and keeps what it found for each node. */
class ClaimFilter implements NodeFilter {
  readonly #cycle: Cycle;
  readonly #claims: readonly PodClaim[];
  readonly #requests: readonly (readonly Alternative[])[];
  readonly #pools: Pools;
  readonly #isAllocated: (id: string) => boolean;
  readonly #budget = new SearchBudget();
  readonly #results = new Map<string, readonly Choice[] | Rejection>();
  /** Allocated claims that have ruled out a node. */
  readonly #elsewhere = new Set<PodClaim>();

  /** Throws an AllocationError when a class is missing. */
  constructor(cycle: Cycle, claims: readonly PodClaim[]) {
    const { listers, cache } = cycle;
    this.#cycle = cycle;
    this.#claims = claims;
    this.#requests = claims.flatMap(({ claim, allocation }) =>
      allocation === undefined ? requestsOf(claim, listers.deviceClasses.lister) : [],
    );
    this.#pools = new Pools(listers.resourceSlices, listers.deviceTaintRules.lister.list());
    this.#isAllocated = cache.assumedClaims.allocatedDevices(listers.resourceClaims);
  }

  filter({ name, node }: NodeInfo): Rejection | undefined {
    const result = this.#results.get(name) ?? (node === undefined ? notOnNode : this.#search(node));
    this.#results.set(name, result);
    return 'reasons' in result ? result : undefined;
  }

  #search(node: Node): readonly Choice[] | Rejection {
    const elsewhere = this.#claims.filter(({ allocation }) => !selectsNode(allocation?.nodeSelector, node));
    for (const claim of elsewhere) this.#elsewhere.add(claim);
    if (elsewhere.length > 0) return notOnNode;
    if (this.#requests.length === 0) return [];
    const input = { node, pools: this.#pools.on(node), isAllocated: this.#isAllocated, budget: this.#budget };
    try {
      return allocate(this.#requests, input) ?? cannotAllocate;
    } catch (error) {
      if (error instanceof AllocationError) return rejection(error.message, true);
      throw error;
    }
  }

  /** Deallocates a claim that ties the pod to nodes where it does not fit, unless another pod uses the claim. */
  postFilter(): Promise<void> | undefined {
    const unused = [...this.#elsewhere].find(({ others, isAssumed }) => others.size === 0 && !isAssumed);
    return unused && deallocateClaim(this.#cycle.client, unused.claim);
  }

  reserve(node: NodeInfo): Reservation {
    const { pod, cache, client, listers } = this.#cycle;
    const { assumedClaims } = cache;
    const choices = this.#results.get(node.name) as readonly Choice[];
    const all = this.#claims.map(
      ({ claim, allocation }): AssumedClaim => ({
        claim,
        podUid: pod.uid,
        allocation: allocation ?? allocationOf(claim, choices, node.name),
      }),
    );
    for (const assumed of all) assumedClaims.add(assumed);
    return {
      async beforeBind() {
        for (const assumed of all) {
          const write = () => reserveClaim(client, pod.pod, assumed);
          assumed.writtenAt = (await assumedClaims.writes.run(keyOf(assumed.claim), write)).metadata.resourceVersion;
        }
        assumedClaims.expire(listers.resourceClaims.lister);
      },
      async readBack() {
        for (const assumed of all) assumed.writtenAt ??= await allocatedVersion(client, assumed.claim);
        assumedClaims.expire(listers.resourceClaims.lister);
      },
      // An allocation that is written stays for the pod's next attempt; the claim controller releases it if the pod is deleted.
      release() {
        for (const assumed of all) if (assumed.writtenAt === undefined) assumedClaims.delete(assumed);
      },
    };
  }
}

const filters = new WeakMap<Cycle, ClaimFilter>();

function claimFilter(cycle: Cycle): NodeFilter | Rejection | undefined {
  if (!cycle.pod.pod.spec.resourceClaims?.length) return undefined;
  cycle.cache.assumedClaims.expire(cycle.listers.resourceClaims.lister);
  const claims = claimsOf(cycle);
  if ('reasons' in claims) return claims;
  try {
    const filter = new ClaimFilter(cycle, claims);
    filters.set(cycle, filter);
    return filter;
  } catch (error) {
    if (error instanceof AllocationError) return rejection(error.message, true);
    throw error;
  }
}

function mayHelp(pod: Pod, event: ClusterEvent): boolean {
  if (event.kind === 'ResourceClaimChange') return claimKeysOf(pod).includes(event.key);
  // A binding that has failed gives back the devices that were assumed for it.
  return event.kind === 'AssignedPodDelete' && !event.pod.spec.nodeName && event.pod.spec.resourceClaims !== undefined;
}

/** Dynamic resource allocation: allocates devices to the pod's ResourceClaims, and keeps the pod to nodes that reach them. */
export const dynamicResources: SchedulerPlugin = {
  name: 'DynamicResources',
  weight: 0,
  interests: [
    { on: ['DeviceChange', 'NodeAdd', 'NodeUpdate'] },
    { on: ['ResourceClaimChange', 'AssignedPodDelete'], hint: mayHelp },
  ],
  // The claim controller is a moment behind a new pod, and reports its own failures.
  admits: (pod) => !pod.spec.resourceClaims?.some((entry) => awaitsClaim(pod, entry)),
  filterFor: claimFilter,
  reserve: (cycle, node) => filters.get(cycle)?.reserve(node),
};
