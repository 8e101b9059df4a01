import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { APIService } from '../../apimachinery/types/apiregistration-v1.ts';
import { locallyAvailable } from '../aggregation/availability.ts';
import { copyJson } from '../patch/json-value.ts';
import type { Registry } from '../registry/registry.ts';
import { ensure, selfWrite } from './bootstrap.ts';

const group = 'apiregistration.k8s.io';

/** By the first label of a group, as the original ranks them. */
const groupPriorities: Readonly<Record<string, number>> = {
  '': 18_000,
  apiregistration: 18_000,
  apps: 17_800,
  events: 17_750,
  authentication: 17_700,
  authorization: 17_600,
  autoscaling: 17_500,
  batch: 17_400,
  certificates: 17_300,
  networking: 17_200,
  policy: 17_100,
  rbac: 17_000,
  storage: 16_800,
  admissionregistration: 16_700,
  apiextensions: 16_700,
  scheduling: 16_600,
  coordination: 16_500,
  node: 16_300,
  discovery: 16_200,
  resource: 16_200,
  flowcontrol: 16_100,
};
const versionPriorities: Readonly<Record<string, number>> = {
  'v1.': 1,
  'v2.autoscaling': 30,
  'v1.flowcontrol.apiserver.k8s.io': 21,
  'v1.resource.k8s.io': 21,
};

/** An APIService for each group version that this server itself serves, as the aggregation layer registers them. */
export async function publishApiServices(
  registry: Registry,
  groupVersions: readonly (readonly [string, string])[],
): Promise<void> {
  const row = registry.require(group, 'v1', 'apiservices');

  await Promise.all(
    groupVersions.map(async ([name, version]) => {
      const object: APIService = {
        metadata: { name: `${version}.${name}`, labels: { 'kube-aggregator.kubernetes.io/automanaged': 'onstart' } },
        spec: {
          ...(name === '' ? {} : { group: name }),
          version,
          groupPriorityMinimum: groupPriorities[name.split('.')[0]!] ?? 100,
          versionPriority: versionPriorities[`${version}.${name}`] ?? 15,
        },
      };
      if (registry.objects.cached(row, object.metadata!.name!) !== undefined) return;
      await ensure(registry, group, 'v1', 'apiservices', object);
      const target = { row, namespace: '', name: object.metadata!.name!, subresource: 'status' };
      await registry.writes.update(target, available, selfWrite);
    }),
  );
}

function available(current: KubernetesObject): KubernetesObject {
  const next = copyJson(current) as APIService;
  next.status = {
    conditions: [{ ...locallyAvailable, lastTransitionTime: formatTime() }],
  };
  return next;
}
