import type { Resource } from '../apimachinery/resource.ts';
import * as resources from '../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';

/** The objects that the plugins look up beside nodes and pods. */
export const listedResources = {
  namespaces: resources.namespaces,
  services: resources.services,
  replicationControllers: resources.replicationcontrollers,
  replicaSets: resources.replicasets,
  statefulSets: resources.statefulsets,
  volumes: resources.persistentvolumes,
  claims: resources.persistentvolumeclaims,
  storageClasses: resources.storageclasses,
  volumeAttachments: resources.volumeattachments,
  csiNodes: resources.csinodes,
  csiDrivers: resources.csidrivers,
  storageCapacities: resources.csistoragecapacities,
  resourceClaims: resources.resourceclaims,
  resourceSlices: resources.resourceslices,
  deviceClasses: resources.deviceclasses,
  deviceTaintRules: resources.devicetaintrules,
  disruptionBudgets: resources.poddisruptionbudgets,
} as const;

type InformerOf<R> = R extends Resource<infer T> ? Informer<T> : never;

export type SchedulerListers = {
  readonly [Name in keyof typeof listedResources]: InformerOf<(typeof listedResources)[Name]>;
};

export function schedulerListers(informers: Pick<SharedInformers, 'informer'>): SchedulerListers {
  const all = Object.entries<Resource>(listedResources).map(([name, resource]) => [name, informers.informer(resource)]);
  return Object.fromEntries(all);
}
