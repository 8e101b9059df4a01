import { isPodTerminal } from './conditions.ts';
import { heldResources } from './held-resources.ts';
import { isSidecar } from './host-ports.ts';
import { parseQuantity, Quantity } from './quantity.ts';
import type { KubernetesObject, Resource } from './resource.ts';
import { parseTime } from './time.ts';
import type { Container, PersistentVolumeClaim, Pod, ResourceQuotaSpec, Service } from './types/core-v1.ts';
import type { DeviceRequest, ResourceClaim } from './types/resource-v1.ts';

/** Amounts by the name a ResourceQuota limits them under: `requests.cpu`, `count/jobs.batch`, `services.nodeports`. */
export type Usage = Map<string, Quantity>;

const one = Quantity.of(1);

function addTo(usage: Usage, name: string, amount: Quantity): void {
  usage.set(name, (usage.get(name) ?? new Quantity(0n, amount.format)).add(amount));
}

export function addUsage(total: Usage, more: Usage): void {
  for (const [name, amount] of more) addTo(total, name, amount);
}

/** Core kinds that are also counted under their bare name. */
const bareCounts: ReadonlySet<string> = new Set([
  'configmaps',
  'persistentvolumeclaims',
  'pods',
  'replicationcontrollers',
  'resourcequotas',
  'secrets',
  'services',
]);

/** Returns one object's quota usage. A finished pod counts only toward the number of objects. */
export function usageOf(resource: Resource, object: KubernetesObject, now: Date): Usage {
  const name = resource.group === '' ? resource.resource : `${resource.resource}.${resource.group}`;
  const usage: Usage = new Map([[`count/${name}`, one]]);
  if (name === 'resourceclaims.resource.k8s.io') addDevices(usage, object as ResourceClaim);
  if (resource.group !== '') return usage;
  if (resource.resource === 'pods') {
    addPod(usage, object as Pod, now);
  } else if (bareCounts.has(resource.resource)) {
    usage.set(resource.resource, one);
  }
  if (resource.resource === 'services') addService(usage, object as Service);
  if (resource.resource === 'persistentvolumeclaims') addClaim(usage, object as PersistentVolumeClaim);
  return usage;
}

/** Whether a quota of `name` speaks of this resource: `limits.cpu` of pods, `gold.storageclass...` of claims. */
export function isAbout(name: string, { group, resource }: Pick<Resource, 'group' | 'resource'>): boolean {
  const plural = group === '' ? resource : `${resource}.${group}`;
  if (name === `count/${plural}`) return true;
  if (plural === 'resourceclaims.resource.k8s.io') return name.endsWith(deviceClassSuffix);
  if (group !== '') return false;
  switch (resource) {
    case 'pods':
      return name === 'pods' || podAmount.test(name);
    case 'services':
      return name === 'services' || name === 'services.nodeports' || name === 'services.loadbalancers';
    case 'persistentvolumeclaims':
      return name === resource || name === 'requests.storage' || name.includes(storageClassInfix);
    default:
      return bareCounts.has(resource) && name === resource;
  }
}

const storageClassInfix = '.storageclass.storage.k8s.io/';
const deviceClassSuffix = '.deviceclass.resource.k8s.io/devices';
const nativeAmounts = ['cpu', 'memory', 'ephemeral-storage'];
/** Amounts of pods that quotas limit: of limits only the native ones, of other resources the requests. */
const podAmount =
  /^((requests\.|limits\.)?(cpu|memory|ephemeral-storage)|(requests\.)?hugepages-.+|requests\.[^/]+\/.+)$/;

function addPod(usage: Usage, pod: Pod, now: Date): void {
  if (isPodTerminal(pod) || isOverdue(pod, now)) return;
  usage.set('pods', one);
  for (const [name, amount] of podAmounts(pod, 'requests')) {
    usage.set(`requests.${name}`, amount);
    if (nativeAmounts.includes(name) || name.startsWith('hugepages-')) usage.set(name, amount);
  }
  for (const [name, amount] of podAmounts(pod, 'limits')) {
    if (nativeAmounts.includes(name)) usage.set(`limits.${name}`, amount);
  }
}

/** Whether a pod still exists after its grace period. Its node is then lost, and the pod must not keep using the quota. */
function isOverdue(pod: Pod, now: Date): boolean {
  const deletedAt = parseTime(pod.metadata.deletionTimestamp);
  const grace = pod.metadata.deletionGracePeriodSeconds;
  return deletedAt !== undefined && grace !== undefined && deletedAt + grace * 1000 < now.getTime();
}

/** The sum over the containers, or what the greatest init container needs if that is more; sidecars run beside both. */
export function containerAmounts(spec: Pod['spec'], kind: 'requests' | 'limits'): Usage {
  const of = (container: Container): Usage =>
    new Map(Object.entries(container.resources?.[kind] ?? {}).map(([name, text]) => [name, parseQuantity(text)]));
  const total: Usage = new Map();
  const sidecars: Usage = new Map();
  const peak: Usage = new Map();
  for (const container of spec.initContainers ?? []) {
    if (isSidecar(container)) {
      addUsage(total, of(container));
      addUsage(sidecars, of(container));
      raise(peak, sidecars);
    } else {
      const needed = new Map(sidecars);
      addUsage(needed, of(container));
      raise(peak, needed);
    }
  }
  for (const container of spec.containers ?? []) addUsage(total, of(container));
  raise(total, peak);
  return total;
}

/** Whether a resource can be requested at pod level. */
export const isWholePodAmount = (name: string): boolean => /^(cpu|memory|hugepages-.+)$/.test(name);

/** Whether `spec.resources` speaks for the containers. */
export function hasPodResources({ resources }: Pod['spec']): boolean {
  return [resources?.requests, resources?.limits].some((list) => Object.keys(list ?? {}).some(isWholePodAmount));
}

/** Returns a pod's requests or limits: the pod-level values where set, and otherwise the total of its containers. */
export function specAmounts(spec: Pod['spec'], kind: 'requests' | 'limits'): Usage {
  const total = containerAmounts(spec, kind);
  for (const [name, text] of Object.entries(spec.resources?.[kind] ?? {})) {
    if (isWholePodAmount(name)) total.set(name, parseQuantity(text));
  }
  return total;
}

function podAmounts(pod: Pod, kind: 'requests' | 'limits'): Usage {
  return withOverhead(specAmounts(heldResources(pod), kind), pod, kind);
}

/** Adds the overhead of the pod's RuntimeClass to `total`. */
export function withOverhead(total: Usage, pod: Pod, kind: 'requests' | 'limits'): Usage {
  const overhead = Object.entries(pod.spec.overhead ?? {});
  for (const [name, text] of overhead) {
    if (kind === 'requests' || total.has(name)) addTo(total, name, parseQuantity(text));
  }
  return total;
}

function raise(usage: Usage, floor: Usage): void {
  for (const [name, amount] of floor) {
    const current = usage.get(name);
    if (current === undefined || current.compare(amount) < 0) usage.set(name, amount);
  }
}

function addService(usage: Usage, service: Service): void {
  const { type, ports = [], allocateLoadBalancerNodePorts } = service.spec ?? {};
  if (type === 'LoadBalancer') usage.set('services.loadbalancers', one);
  if (type === 'NodePort' || (type === 'LoadBalancer' && allocateLoadBalancerNodePorts !== false)) {
    usage.set('services.nodeports', Quantity.of(ports.length));
  } else if (type === 'LoadBalancer') {
    usage.set('services.nodeports', Quantity.of(ports.filter((port) => (port.nodePort ?? 0) !== 0).length));
  }
}

function addClaim(usage: Usage, claim: PersistentVolumeClaim): void {
  const storage = claim.spec.resources?.requests?.['storage'];
  const className =
    claim.metadata.annotations?.['volume.beta.kubernetes.io/storage-class'] ?? claim.spec.storageClassName ?? '';
  const prefix = `${className}${storageClassInfix}`;
  if (className !== '') usage.set(`${prefix}persistentvolumeclaims`, one);
  if (storage === undefined) return;
  // A request that was lowered after a failed expansion gives back nothing that is allocated.
  const requested = parseQuantity(storage);
  const allocated = parseQuantity(claim.status?.allocatedResources?.['storage'] ?? storage);
  const amount = (allocated.compare(requested) > 0 ? allocated : requested).roundUp(0);
  usage.set('requests.storage', amount);
  if (className !== '') usage.set(`${prefix}requests.storage`, amount);
}

/** Most devices that one claim can get: what a request for all of them is charged. */
const mostDevices = 32;

/** Devices by class. Of alternatives the one that takes most counts, for each class. */
function addDevices(usage: Usage, claim: ResourceClaim): void {
  type Exact = NonNullable<DeviceRequest['exactly']>;
  const countOf = ({ allocationMode, count }: Pick<Exact, 'allocationMode' | 'count'>) =>
    allocationMode === 'All' ? mostDevices : (count ?? 1);
  for (const { exactly, firstAvailable = [] } of claim.spec.devices?.requests ?? []) {
    const most = new Map<string, number>();
    for (const one of exactly === undefined ? firstAvailable : [exactly]) {
      most.set(one.deviceClassName, Math.max(most.get(one.deviceClassName) ?? 0, countOf(one)));
    }
    for (const [name, count] of most) addTo(usage, `${name}${deviceClassSuffix}`, Quantity.of(count));
  }
}

/** Classes of volume attributes that a claim has, wants or is on the way to. */
function attributeClassesOf({ spec, status }: PersistentVolumeClaim): string[] {
  return [
    spec.volumeAttributesClassName,
    status?.currentVolumeAttributesClassName,
    status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
  ].flatMap((name) => name || []);
}

function isSelected(names: readonly string[], operator: string, values: readonly string[]): boolean {
  if (operator === 'In') return names.some((name) => values.includes(name));
  if (operator === 'NotIn') return names.length === 0 || names.some((name) => !values.includes(name));
  return (operator === 'Exists') === names.length > 0;
}

/** Whether the quota's scopes take in this object. Scopes speak of pods alone (but for volume attribute classes). */
export function inScope(spec: ResourceQuotaSpec | undefined, resource: Resource, object: KubernetesObject): boolean {
  const requirements = [
    ...(spec?.scopes ?? []).map((scopeName) => ({ scopeName, operator: 'Exists', values: undefined })),
    ...(spec?.scopeSelector?.matchExpressions ?? []),
  ];
  if (requirements.length === 0) return true;
  if (resource.group === '' && resource.resource === 'persistentvolumeclaims') {
    const classes = attributeClassesOf(object as PersistentVolumeClaim);
    return requirements.every(
      ({ scopeName, operator, values = [] }) =>
        scopeName === 'VolumeAttributesClass' && isSelected(classes, operator, values),
    );
  }
  if (resource.group !== '' || resource.resource !== 'pods') return false;
  const pod = object as Pod;
  return requirements.every(({ scopeName, operator, values = [] }) => {
    switch (scopeName) {
      case 'Terminating':
        return (pod.spec.activeDeadlineSeconds ?? -1) >= 0;
      case 'NotTerminating':
        return pod.spec.activeDeadlineSeconds === undefined;
      case 'BestEffort':
        return isBestEffort(pod);
      case 'NotBestEffort':
        return !isBestEffort(pod);
      case 'CrossNamespacePodAffinity':
        return usesCrossNamespaceAffinity(pod);
      case 'PriorityClass': {
        const name = pod.spec.priorityClassName ?? '';
        return isSelected(name === '' ? [] : [name], operator, values);
      }
      default:
        return false;
    }
  });
}

function isBestEffort({ spec }: Pod): boolean {
  const holders = spec.resources === undefined ? [...spec.containers, ...(spec.initContainers ?? [])] : [spec];
  return holders.every(({ resources }) =>
    [resources?.requests, resources?.limits].every((list) =>
      ['cpu', 'memory'].every((name) => list?.[name] === undefined || parseQuantity(list[name]).isZero),
    ),
  );
}

function usesCrossNamespaceAffinity(pod: Pod): boolean {
  const { podAffinity, podAntiAffinity } = pod.spec.affinity ?? {};
  const terms = [podAffinity, podAntiAffinity].flatMap((affinity) => [
    ...(affinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
    ...(affinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(({ podAffinityTerm }) => podAffinityTerm),
  ]);
  return terms.some((term) => (term.namespaces ?? []).length > 0 || term.namespaceSelector !== undefined);
}
