import { keyOf } from '../../apimachinery/object-key.ts';
import { parseQuantity } from '../../apimachinery/quantity.ts';
import { repellingEffects, untoleratedTaint } from '../../apimachinery/taints.ts';
import type {
  DeviceClass,
  DeviceConstraint,
  ExactDeviceRequest,
  ResourceClaim,
} from '../../apimachinery/types/resource-v1.ts';
import type { Lister } from '../../client/informer.ts';
import { own } from '../../lib/own-keys.ts';
import type { PoolDevice } from './pools.ts';
import { AllocationError, type SearchBudget } from './search-budget.ts';
import { type Selection, select } from './selectors.ts';

/** One way to satisfy a request of a claim: its `exactly`, or an entry of its `firstAvailable`. */
export interface Alternative {
  readonly claim: ResourceClaim;
  /** `request`, or `request/subrequest`. */
  readonly name: string;
  readonly wanted: ExactDeviceRequest;
  readonly deviceClass: DeviceClass;
  /** The claim's constraints that apply to it. */
  readonly constraints: readonly DeviceConstraint[];
}

/** Whether the `requests` of a constraint or a configuration cover an alternative. An empty list covers all. */
export function covers(requests: readonly string[] | undefined, name: string): boolean {
  return !requests?.length || requests.includes(name) || requests.includes(name.split('/')[0]!);
}

/** The alternatives of each request of the claim. Throws an AllocationError when a class is missing. */
export function requestsOf(claim: ResourceClaim, classes: Lister<DeviceClass>): Alternative[][] {
  const { requests, constraints = [] } = claim.spec.devices ?? {};
  const alternative = (name: string, wanted: ExactDeviceRequest): Alternative => {
    const deviceClass = classes.get(wanted.deviceClassName);
    if (deviceClass === undefined)
      throw new AllocationError(`request ${name}: device class ${wanted.deviceClassName} does not exist`);
    return { claim, name, wanted, deviceClass, constraints: constraints.filter((one) => covers(one.requests, name)) };
  };
  return (requests ?? []).map(({ name, exactly, firstAvailable = [] }) =>
    exactly === undefined
      ? firstAvailable.map((one) => alternative(`${name}/${one.name}`, one))
      : [alternative(name, exactly)],
  );
}

/** Looks up an attribute or a capacity. A name without a domain has the driver's. */
export function qualified<T>(values: Readonly<Record<string, T>> = {}, driver: string, name: string): T | undefined {
  const prefix = `${driver}/`;
  return own(values, name) ?? own(values, name.startsWith(prefix) ? name.slice(prefix.length) : prefix + name);
}

function hasCapacity({ capacity }: ExactDeviceRequest, { pool, device }: PoolDevice): boolean {
  return Object.entries(capacity?.requests ?? {}).every(([name, amount]) => {
    const offered = qualified(device.capacity, pool.driver, name);
    return offered !== undefined && parseQuantity(offered.value).compare(parseQuantity(amount)) >= 0;
  });
}

/** Whether the alternative asks for a device like this, free or not. */
export function asksFor(
  { claim, wanted, deviceClass }: Alternative,
  device: PoolDevice,
  budget: SearchBudget,
): Selection {
  // Such a device works only if the binding waits for its conditions, which this scheduler does not do.
  if (device.device.bindingConditions?.length) return false;
  const byClass = select(`class ${deviceClass.metadata.name}`, deviceClass.spec.selectors, device, budget);
  if (byClass !== true) return byClass;
  const byClaim = select(`claim ${keyOf(claim)}`, wanted.selectors, device, budget);
  return byClaim === true ? hasCapacity(wanted, device) : byClaim;
}

export function toleratesDevice({ wanted }: Alternative, { taints }: PoolDevice): boolean {
  return untoleratedTaint(taints, wanted.tolerations, repellingEffects) === undefined;
}
