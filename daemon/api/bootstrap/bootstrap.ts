import { isApiError } from '../../apimachinery/api-error.ts';
import { isConditionTrue, withCondition } from '../../apimachinery/conditions.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { copyJson, equalJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { ServiceCIDR } from '../../apimachinery/types/networking-v1.ts';
import { isUnreadableError } from '../../apimachinery/unreadable-error.ts';
import type { Registry } from '../registry/registry.ts';
import type { WriteRequest } from '../registry/write-request.ts';
import { canonicalCidr } from '../validation/addresses.ts';

/** The API server's own identity: what it writes for itself passes admission as everything does. */
export const selfIdentity: Identity = { name: 'system:apiserver', groups: ['system:masters', 'system:authenticated'] };

export const selfWrite: WriteRequest = {
  identity: selfIdentity,
  dryRun: false,
  fieldManager: 'kube-apiserver',
  fieldValidation: 'Ignore',
  warn: () => undefined,
};

/** Creates an object unless it is there. Several servers may do so at once. */
export async function ensure(
  registry: Registry,
  group: string,
  version: string,
  resource: string,
  object: KubernetesObject,
): Promise<void> {
  const row = registry.require(group, version, resource);
  const { namespace = '', name = '' } = object.metadata ?? {};
  if (registry.objects.cached(row, namespace === '' ? name : `${namespace}/${name}`) !== undefined) return;
  try {
    await registry.writes.createObject(row, namespace, copyJson(object), selfWrite);
  } catch (error) {
    if (!isApiError(error, 'AlreadyExists') && !isUnreadableError(error)) throw error;
  }
}

/** Creates the object, or brings what `change` says to the one that is there. */
export async function reconcile(
  registry: Registry,
  group: string,
  version: string,
  resource: string,
  object: KubernetesObject,
  change: (current: KubernetesObject) => KubernetesObject,
): Promise<void> {
  await ensure(registry, group, version, resource, object);
  const row = registry.require(group, version, resource);
  const { namespace = '', name = '' } = object.metadata ?? {};
  await registry.writes.update({ row, namespace, name, subresource: '' }, change, selfWrite);
}

/** Skips the round trip to the store if the cached object needs no change. For a fresh cache, or a step that is repeated. */
export const reconcileUnlessCached: typeof reconcile = async (registry, group, version, resource, object, change) => {
  const row = registry.require(group, version, resource);
  const { namespace = '', name = '' } = object.metadata ?? {};
  const cached = registry.objects.cached(row, namespace === '' ? name : `${namespace}/${name}`)?.object;
  if (cached === undefined || !equalJson(cached, change(cached)))
    await reconcile(registry, group, version, resource, object, change);
};

const systemNamespaces = ['default', 'kube-system', 'kube-public', 'kube-node-lease'];

const priorityClasses = [
  {
    name: 'system-node-critical',
    value: 2_000_001_000,
    description: 'Used for system critical pods that must not be moved from their current node.',
  },
  {
    name: 'system-cluster-critical',
    value: 2_000_000_000,
    description:
      'Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.',
  },
];

/** Directories on the nodes: what a claim gets that names no class. Whoever wants another default takes the mark off. */
const localPathClass = {
  metadata: {
    name: 'local-path',
    annotations: { 'storageclass.kubernetes.io/is-default-class': 'true', defaultVolumeType: 'local' },
  },
  provisioner: 'balsa.io/local-path',
  reclaimPolicy: 'Delete',
  volumeBindingMode: 'WaitForFirstConsumer',
  allowVolumeExpansion: true,
};

/** Namespaces, priority classes and the storage class that every cluster has, and since when the use of legacy tokens is noted. */
export async function ensureSystemObjects(registry: Registry, withoutLocalPath = false): Promise<void> {
  await Promise.all(systemNamespaces.map((name) => ensure(registry, '', 'v1', 'namespaces', { metadata: { name } })));
  for (const { name, value, description } of priorityClasses) {
    const object = { metadata: { name }, value, description, preemptionPolicy: 'PreemptLowerPriority' };
    await ensure(registry, 'scheduling.k8s.io', 'v1', 'priorityclasses', object);
  }
  if (!withoutLocalPath) await ensure(registry, 'storage.k8s.io', 'v1', 'storageclasses', localPathClass);
  const tracking = {
    metadata: { namespace: 'kube-system', name: 'kube-apiserver-legacy-service-account-token-tracking' },
    data: { since: formatTime().slice(0, 10) },
  };
  await ensure(registry, '', 'v1', 'configmaps', tracking);
}

/**
 * `servicecidrs/kubernetes`: where users and network plugins read which addresses services get. A second IP family that the
 * configuration has got since is added.
 */
export async function publishServiceRange(registry: Registry, ranges: readonly string[]): Promise<void> {
  const cidrs = ranges.map(canonicalCidr);
  const [group, version, resource, name] = ['networking.k8s.io', 'v1', 'servicecidrs', 'kubernetes'] as const;
  await ensure(registry, group, version, resource, { metadata: { name }, spec: { cidrs } } as KubernetesObject);
  const row = registry.require(group, version, resource);
  const stored = registry.objects.cached(row, name)?.object as ServiceCIDR | undefined;
  const [range, second] = stored?.spec?.cidrs ?? [];
  if (range === cidrs[0] && second === undefined && cidrs.length === 2) {
    const widen = (current: KubernetesObject) => ({ ...copyJson(current), spec: { cidrs } }) as KubernetesObject;
    await registry.writes.update({ row, namespace: '', name, subresource: '' }, widen, selfWrite);
  }
  if (isConditionTrue(stored?.status?.conditions, 'Ready')) return;
  const message = 'Kubernetes default Service CIDR is ready';
  const change = (current: KubernetesObject): KubernetesObject => {
    const next = copyJson(current) as ServiceCIDR;
    const ready = { type: 'Ready', status: 'True', reason: '', message, lastTransitionTime: formatTime() };
    next.status = { conditions: withCondition(next.status?.conditions, ready) };
    return next;
  };
  await registry.writes.update({ row, namespace: '', name, subresource: 'status' }, change, selfWrite);
}

/** `kube-system/extension-apiserver-authentication`: how an extension API server knows requests from this one. */
export async function publishAuthentication(
  registry: Registry,
  options: {
    readonly clientCa: string;
    readonly requestHeaderCa?: string;
    readonly requestHeaderNames?: readonly string[];
  },
): Promise<void> {
  const data: Record<string, string> = { 'client-ca-file': options.clientCa };
  if (options.requestHeaderCa !== undefined) {
    data['requestheader-client-ca-file'] = options.requestHeaderCa;
    data['requestheader-allowed-names'] = JSON.stringify(options.requestHeaderNames ?? ['front-proxy-client']);
    data['requestheader-extra-headers-prefix'] = JSON.stringify(['X-Remote-Extra-']);
    data['requestheader-group-headers'] = JSON.stringify(['X-Remote-Group']);
    data['requestheader-username-headers'] = JSON.stringify(['X-Remote-User']);
    data['requestheader-uid-headers'] = JSON.stringify(['X-Remote-Uid']);
  }
  const object = { metadata: { name: 'extension-apiserver-authentication', namespace: 'kube-system' }, data };
  await reconcile(
    registry,
    '',
    'v1',
    'configmaps',
    object,
    (current) => ({ ...copyJson(current), data }) as KubernetesObject,
  );
}
