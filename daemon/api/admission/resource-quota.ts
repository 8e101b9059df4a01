import { copyJson } from '../../apimachinery/json-value.ts';
import { parseQuantity, type Quantity, zeroQuantity } from '../../apimachinery/quantity.ts';
import { inScope, isAbout, type Usage, usageOf } from '../../apimachinery/quota-usage.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Pod, ResourceQuota } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import type { Registry } from '../registry/registry.ts';
import type { WriteRequest } from '../registry/write-request.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';
import { refusal } from './admission.ts';
import { sharedUsage, whyHoldStays } from './quota-of-successors.ts';

/** Updates that can use more than before, or come into another scope; those of other kinds cannot. */
const growing: ReadonlySet<string> = new Set([
  'pods',
  'services',
  'persistentvolumeclaims',
  'pods/resize',
  'resourceclaims',
]);
/** The resources that every container must specify once a quota limits them. */
const toBeStated = /^((requests|limits)\.)?(cpu|memory)$/;

/**
 * Objects that would use more than a ResourceQuota leaves are refused; what is let through is added to the quota's
 * `status.used` before it is stored. The quota controller gives back what goes.
 */
export function resourceQuota(registry: () => Registry, self: WriteRequest): AdmissionPlugin {
  /** Writes of one namespace's quotas, one after the other: concurrent creates would only lose to each other. */
  const quotaWrites = new KeyedMutex();

  return {
    name: 'ResourceQuota',
    operations: ['CREATE', 'UPDATE'],
    async validate(request) {
      const { namespace, row, subresource, operation } = request;
      const target = subresource === '' ? row.handle.resource : `${row.handle.resource}/${subresource}`;
      if (namespace === '' || (operation === 'UPDATE' ? !growing.has(target) : subresource !== '')) return;
      const quotas = registry().require('', 'v1', 'resourcequotas');
      const found = registry().hub.cacheOf(quotas).list(namespace);
      if (found.length === 0) return;

      const neighbours = (): Pod[] => registry().allCached(pods, namespace);
      if (target === 'pods' && operation === 'UPDATE') {
        const all = found.map(({ object }) => object as ResourceQuota);
        const problem = whyHoldStays(request.object as Pod, request.old as Pod, all, neighbours);
        if (problem !== undefined) throw refusal({ row, name: request.name, object: request.object }, problem);
      }

      await quotaWrites.run(namespace, async () => {
        const concerned = found.filter(({ object }) => concerns(request, object as ResourceQuota));
        // Where one of several refuses, none is to be charged.
        if (concerned.length > 1) {
          for (const { name } of concerned) {
            const { object } = await registry().reads.get(quotas, namespace, name);
            charged(request, object as ResourceQuota, neighbours);
          }
        }
        for (const { name } of concerned) {
          const place = { row: quotas, namespace, name, subresource: 'status' };
          const charge = (quota: KubernetesObject) => charged(request, quota as ResourceQuota, neighbours);
          await registry().writes.update(place, charge, { ...self, dryRun: request.dryRun });
        }
      });
    },
  };
}

/** Names that the quota limits and that speak of the resource. */
function restricted({ row }: AdmissionRequest, quota: ResourceQuota): string[] {
  return Object.keys(quota.status?.hard ?? {})
    .filter((name) => isAbout(name, row.handle))
    .sort();
}

function concerns(request: AdmissionRequest, quota: ResourceQuota): boolean {
  const { row, object } = request;
  if (object === undefined || !inScope(quota.spec, row.handle, object)) return false;
  const names = restricted(request, quota);
  if (names.length === 0) return false;
  return (
    claimOf(request, quota).size > 0 ||
    missingAmounts(request, quota) !== '' ||
    // An update of a pod that asks for nothing more does not wait for the quota to be counted.
    ((request.old === undefined || row.handle.resource !== 'pods') &&
      names.some((name) => quota.status?.used?.[name] === undefined))
  );
}

/** Returns the usage that the write adds to the quota. */
function claimOf({ row, object, old }: AdmissionRequest, quota: ResourceQuota): Usage {
  const { handle } = row;
  const now = new Date();
  const claim: Usage = new Map();
  if (object === undefined || !inScope(quota.spec, handle, object)) return claim;
  const before =
    old === undefined || !inScope(quota.spec, handle, old) ? new Map<string, Quantity>() : usageOf(handle, old, now);
  for (const [name, amount] of usageOf(handle, object, now)) {
    if (quota.status?.hard?.[name] === undefined) continue;
    const more = amount.sub(before.get(name) ?? zeroQuantity);
    if (more.compare(zeroQuantity) > 0) claim.set(name, more);
  }
  return claim;
}

function charged(request: AdmissionRequest, quota: ResourceQuota, neighbours: () => Pod[]): ResourceQuota {
  const { row, name, object } = request;
  const refuse = (why: string) => refusal({ row, name, object }, why);
  const quotaName = quota.metadata.name!;
  const hard = quota.status?.hard ?? {};
  const used = { ...quota.status?.used };
  const missing = missingAmounts(request, quota);
  if (missing !== '') throw refuse(`failed quota: ${quotaName}: must specify ${missing}`);
  const names = restricted(request, quota);
  if (names.some((key) => used[key] === undefined)) {
    throw refuse(`status unknown for quota: ${quotaName}, resources: ${names.join(',')}`);
  }
  const claim = claimOf(request, quota);
  const exceeds = (key: string, shared = zeroQuantity): boolean =>
    parseQuantity(used[key]!).add(claim.get(key)!).compare(parseQuantity(hard[key]!).add(shared)) > 0;
  let exceeded = [...claim.keys()].filter((key) => exceeds(key));
  if (exceeded.length > 0 && row.handle.resource === 'pods' && row.handle.group === '') {
    const others = neighbours().filter(({ metadata }) => metadata.name !== name);
    const shared = sharedUsage(quota, [...others, object as Pod]);
    exceeded = exceeded.filter((key) => exceeds(key, shared.get(key)));
  }
  if (exceeded.length > 0) {
    exceeded.sort();
    const list = (amountOf: (key: string) => string) => exceeded.map((key) => `${key}=${amountOf(key)}`).join(',');
    throw refuse(
      `exceeded quota: ${quotaName}, requested: ${list((key) => claim.get(key)!.toString())}, used: ${list((key) => used[key]!)}, limited: ${list((key) => hard[key]!)}`,
    );
  }
  for (const [key, amount] of claim) used[key] = parseQuantity(used[key]!).add(amount).toString();
  const next = copyJson(quota);
  next.status = { hard, used };
  return next;
}

/** Amounts that the quota limits and a new pod's container does not state: `limits.cpu for: web`. */
function missingAmounts(request: AdmissionRequest, quota: ResourceQuota): string {
  const { operation, object } = request;
  const { handle } = request.row;
  if (operation !== 'CREATE' || handle.resource !== 'pods' || handle.group !== '') return '';
  if (object === undefined || !inScope(quota.spec, handle, object)) return '';
  const { spec } = object as Pod;
  const parts: string[] = [];
  for (const name of restricted(request, quota).filter((one) => toBeStated.test(one))) {
    const [kind, amount] = name.startsWith('limits.')
      ? (['limits', name.slice('limits.'.length)] as const)
      : (['requests', name.replace(/^requests\./, '')] as const);
    if (spec.resources?.[kind]?.[amount] !== undefined) continue;
    const without = [...(spec.initContainers ?? []), ...spec.containers]
      .filter(({ resources }) => resources?.[kind]?.[amount] === undefined)
      .map((container) => container.name);
    if (without.length > 0) parts.push(`${name} for: ${without.sort().join(',')}`);
  }
  return parts.join('; ');
}
