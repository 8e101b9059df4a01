import { startsAfterAnnotation } from '../../apimachinery/balsa/predecessors.ts';
import { isHeld, successorOf, takeTurns } from '../../apimachinery/balsa/successors.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { copyJson } from '../../apimachinery/json-value.ts';
import { parseQuantity, zeroQuantity } from '../../apimachinery/quantity.ts';
import { hasPodResources, inScope, isAbout, type Usage, usageOf } from '../../apimachinery/quota-usage.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { Pod, ResourceQuota } from '../../apimachinery/types/core-v1.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import type { Registry } from '../registry/registry.ts';
import type { WriteRequest } from '../registry/write-request.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';
import { refusal } from './admission.ts';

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
      const neighbours = (): Pod[] =>
        registry()
          .hub.cacheOf(registry().require('', 'v1', 'pods'))
          .list(namespace)
          .map(({ object }) => object as Pod);
      if (target === 'pods' && operation === 'UPDATE')
        checkHold(
          request,
          found.map(({ object }) => object as ResourceQuota),
          neighbours,
        );
      const partner =
        target === 'pods' && operation === 'CREATE' ? partnerOf(request.object as Pod, neighbours) : undefined;
      await quotaWrites.run(namespace, async () => {
        const concerned = found.filter(({ object }) => concerns(request, object as ResourceQuota));
        // Where one of several refuses, none is to be charged.
        if (concerned.length > 1) {
          for (const { name } of concerned) {
            const { object } = await registry().reads.get(quotas, namespace, name);
            charged(request, object as ResourceQuota, partner);
          }
        }
        for (const { name } of concerned) {
          const place = { row: quotas, namespace, name, subresource: 'status' };
          const charge = (quota: KubernetesObject) => charged(request, quota as ResourceQuota, partner);
          await registry().writes.update(place, charge, { ...self, dryRun: request.dryRun });
        }
      });
    },
  };
}

/**
 * The pod that never runs at the same time as the new one, so that the quota needs room for only one of them. Both are
 * charged, which keeps the excess to one pod.
 */
function partnerOf(pod: Pod, neighbours: () => Pod[]): Pod | undefined {
  if (pod.metadata.annotations?.[startsAfterAnnotation] === undefined) return undefined;
  return neighbours().find((other) => !isPodTerminal(other) && takeTurns(pod, other));
}

/** A user can write the annotation that holds a pod. So a pod is released only into room that the quota really has. */
function checkHold(request: AdmissionRequest, quotas: readonly ResourceQuota[], neighbours: () => Pod[]): void {
  const { row, name, object } = request;
  const [pod, old] = [object as Pod, request.old as Pod];
  if (successorOf(pod) === successorOf(old)) return;
  if (successorOf(pod) !== undefined) throw refusal({ row, name, object }, 'only a new pod can be held as a successor');

  const running = neighbours().filter(
    (other) => other.metadata.name !== name && !isHeld(other) && !isPodTerminal(other),
  );
  for (const quota of quotas) {
    const usages = running.map((other) => usageIn(quota, row.handle, other));
    for (const [key, amount] of usageIn(quota, row.handle, pod)) {
      const hard = quota.status?.hard?.[key];
      const total = usages.reduce((sum, usage) => sum.add(usage.get(key) ?? zeroQuantity), amount);
      if (hard !== undefined && total.compare(parseQuantity(hard)) > 0)
        throw refusal({ row, name, object }, `exceeded quota: ${quota.metadata.name}, limited: ${key}=${hard}`);
    }
  }
}

const usageIn = (quota: ResourceQuota, resource: Resource, object: KubernetesObject | undefined): Usage =>
  object !== undefined && inScope(quota.spec, resource, object) ? usageOf(resource, object, new Date()) : new Map();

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
  const claim: Usage = new Map();
  const before = usageIn(quota, handle, old);
  for (const [name, amount] of usageIn(quota, handle, object)) {
    if (quota.status?.hard?.[name] === undefined) continue;
    const more = amount.sub(before.get(name) ?? zeroQuantity);
    if (more.compare(zeroQuantity) > 0) claim.set(name, more);
  }
  return claim;
}

function charged(request: AdmissionRequest, quota: ResourceQuota, partner: Pod | undefined): ResourceQuota {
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
  const shared = usageIn(quota, row.handle, partner);
  const exceeded = [...claim.keys()].filter((key) => {
    const limit = parseQuantity(hard[key]!).add(shared.get(key) ?? zeroQuantity);
    return parseQuantity(used[key]!).add(claim.get(key)!).compare(limit) > 0;
  });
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
  if (hasPodResources(spec)) return '';
  const parts: string[] = [];
  for (const name of restricted(request, quota).filter((one) => toBeStated.test(one))) {
    const [kind, amount] = name.startsWith('limits.')
      ? (['limits', name.slice('limits.'.length)] as const)
      : (['requests', name.replace(/^requests\./, '')] as const);
    const without = [...(spec.initContainers ?? []), ...spec.containers]
      .filter(({ resources }) => resources?.[kind]?.[amount] === undefined)
      .map((container) => container.name);
    if (without.length > 0) parts.push(`${name} for: ${without.sort().join(',')}`);
  }
  return parts.join('; ');
}
