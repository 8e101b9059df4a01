import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { DeviceAttribute, DeviceConstraint } from '../../apimachinery/types/resource-v1.ts';
import { countersSuffice } from './counters.ts';
import { type Pool, type PoolDevice, reaches } from './pools.ts';
import { type Alternative, asksFor, qualified, toleratesDevice } from './requests.ts';
import { AllocationError, type SearchBudget } from './search-budget.ts';

/** The API's limit on the results of one claim. */
const maxDevicesPerClaim = 32;

export interface Choice {
  readonly alternative: Alternative;
  readonly device: PoolDevice;
}

export interface SearchInput {
  readonly node: Node;
  readonly pools: readonly Pool[];
  /** Whether another claim has the device. */
  readonly isAllocated: (id: string) => boolean;
  readonly budget: SearchBudget;
}

/** The devices that a node has for one alternative. */
interface Offer {
  readonly alternative: Alternative;
  readonly count: number;
  readonly candidates: readonly PoolDevice[];
  /** Why there are no more candidates. It ends the search only if the candidates do not suffice. */
  readonly problem?: string;
}

const isAdmin = ({ wanted }: Alternative): boolean => wanted.adminAccess === true;

/** An attribute's values, each with its type. A single value counts as a list of one. */
function valuesOf(attribute: DeviceAttribute = {}): string[] {
  return Object.entries(attribute).flatMap(([type, value]) =>
    [value].flat().map((one) => `${type.replace(/s$/, '')} ${one}`),
  );
}

const isAvailable = (alternative: Alternative, device: PoolDevice, { isAllocated }: SearchInput): boolean =>
  isAdmin(alternative) || !isAllocated(device.id);

function offerOfAll(alternative: Alternative, devices: readonly PoolDevice[], input: SearchInput): Offer {
  const request = `claim ${keyOf(alternative.claim)}, request ${alternative.name}`;
  for (const { driver, name, isComplete, problem } of input.pools) {
    if (isComplete && problem === undefined) continue;
    const state = isComplete ? 'invalid' : 'being updated';
    throw new AllocationError(
      `${request}: asks for all devices, but resource pool ${driver}/${name} is currently ${state}`,
    );
  }
  const all = devices.filter((device) => {
    const selection = asksFor(alternative, device, input.budget);
    if (typeof selection === 'string') throw new AllocationError(selection);
    return selection;
  });
  const candidates = all.filter((one) => isAvailable(alternative, one, input) && toleratesDevice(alternative, one));
  return { alternative, count: Math.max(1, all.length), candidates };
}

function offerOf(alternative: Alternative, devices: readonly PoolDevice[], input: SearchInput): Offer {
  input.budget.spend(5 * devices.length);
  if (alternative.wanted.allocationMode === 'All') return offerOfAll(alternative, devices, input);
  const count = Number(alternative.wanted.count ?? 1);
  const candidates: PoolDevice[] = [];
  for (const device of devices) {
    if (!isAvailable(alternative, device, input)) continue;
    const selection = asksFor(alternative, device, input.budget);
    if (typeof selection === 'string') return { alternative, count, candidates, problem: selection };
    if (selection && toleratesDevice(alternative, device)) candidates.push(device);
  }
  return { alternative, count, candidates };
}

/** Rules out, without a search, requests that together want more devices than there are candidates. */
function hasEnough(requests: readonly (readonly Offer[])[]): boolean {
  if (requests.some((offers) => offers.some(({ problem }) => problem !== undefined))) return true;
  const exclusive = requests.filter((offers) => offers[0]?.alternative.wanted.adminAccess !== true);
  const needed = exclusive.reduce((sum, offers) => sum + Math.min(...offers.map(({ count }) => count)), 0);
  return new Set(exclusive.flat().flatMap(({ candidates }) => candidates)).size >= needed;
}

/** A depth-first search, in the order of the requests, their alternatives and the devices. */
class Search {
  readonly chosen: Choice[] = [];
  readonly #requests: readonly (readonly Offer[])[];
  readonly #input: SearchInput;

  constructor(requests: readonly (readonly Offer[])[], input: SearchInput) {
    this.#requests = requests;
    this.#input = input;
  }

  /** Chooses devices for the requests from `index` on. */
  satisfy(index: number): boolean {
    const offers = this.#requests[index];
    if (offers === undefined) return true;
    return offers.some((offer) => {
      const inClaim = this.chosen.filter(({ alternative }) => alternative.claim === offer.alternative.claim).length;
      return inClaim + offer.count <= maxDevicesPerClaim && this.#choose(offer, offer.candidates, offer.count, index);
    });
  }

  /** Tries each set of devices once, rather than each order of it. */
  #choose(offer: Offer, candidates: readonly PoolDevice[], needed: number, index: number): boolean {
    if (needed === 0) return this.satisfy(index + 1);
    const { alternative } = offer;
    this.#input.budget.spend((candidates.length + 1) * (this.chosen.length + 1) * (alternative.constraints.length + 1));
    const fitting = candidates.filter((device) => this.#fits(alternative, device));
    for (let at = 0; at + needed <= fitting.length; at++) {
      this.chosen.push({ alternative, device: fitting[at]! });
      if (this.#choose(offer, fitting.slice(at + 1), needed - 1, index)) return true;
      this.chosen.pop();
    }
    if (offer.problem !== undefined) throw new AllocationError(offer.problem);
    return false;
  }

  #fits(alternative: Alternative, device: PoolDevice): boolean {
    const isTaken = this.chosen.some(
      (other) =>
        other.device === device &&
        (other.alternative.claim === alternative.claim || !(isAdmin(alternative) || isAdmin(other.alternative))),
    );
    return (
      !isTaken &&
      alternative.constraints.every((constraint) => this.#meets(constraint, device)) &&
      (isAdmin(alternative) || this.#hasCounters(device))
    );
  }

  #meets(constraint: DeviceConstraint, device: PoolDevice): boolean {
    const name = constraint.matchAttribute ?? constraint.distinctAttribute ?? '';
    const valuesOn = (one: PoolDevice): string[] => valuesOf(qualified(one.device.attributes, one.pool.driver, name));
    const values = valuesOn(device);
    const others = this.chosen
      .filter(({ alternative }) => alternative.constraints.includes(constraint))
      .map((other) => valuesOn(other.device));
    this.#input.budget.spend(Math.max(0, values.length - 1) * others.flat().length);
    // Matching devices have a value in common. Distinct ones share none.
    if (constraint.matchAttribute !== undefined)
      return values.some((value) => others.every((other) => other.includes(value)));
    return values.length > 0 && !values.some((value) => others.some((other) => other.includes(value)));
  }

  #hasCounters(device: PoolDevice): boolean {
    if (!device.device.consumesCounters?.length) return true;
    const { devices } = device.pool;
    const { budget, isAllocated } = this.#input;
    const taken = this.chosen.filter(({ alternative }) => !isAdmin(alternative));
    const inUse = devices.filter((one) => isAllocated(one.id) || taken.some((other) => other.device === one));
    budget.spend(5 * devices.length + 20 * inUse.length);
    return countersSuffice(device, inUse);
  }
}

/**
 * Chooses devices of one node for all requests. Returns undefined when the free devices do not suffice, and throws an
 * AllocationError when something else is in the way.
 */
export function allocate(requests: readonly (readonly Alternative[])[], input: SearchInput): Choice[] | undefined {
  const { node, pools, budget } = input;
  budget.nextNode();
  budget.spend(pools.reduce((sum, pool) => sum + pool.devices.length, 0));
  const devices = pools
    .filter(({ problem }) => problem === undefined)
    .flatMap((pool) => pool.devices.filter(({ reach }) => reaches(reach, node)));
  const offers = requests.map((alternatives) => alternatives.map((one) => offerOf(one, devices, input)));
  const search = new Search(offers, input);
  if (hasEnough(offers) && search.satisfy(0)) return search.chosen;

  const tooLarge = offers.find((all) => all.every(({ count }) => count > maxDevicesPerClaim))?.[0];
  if (tooLarge !== undefined) {
    const limit = `number of requested devices ${tooLarge.count} exceeds the claim limit of ${maxDevicesPerClaim}`;
    throw new AllocationError(`claim ${keyOf(tooLarge.alternative.claim)}: ${limit}`);
  }
  const problem = pools.find((pool) => pool.problem !== undefined)?.problem;
  if (problem !== undefined) throw new AllocationError(problem);
  return undefined;
}
