import { builtInGroups } from '../../apimachinery/codec/schema.ts';

/** Discovery priorities, as in an APIService. Clients take the first group that has a resource's name, in its first version. */
export interface Priorities {
  readonly groupPriorityMinimum: number;
  readonly versionPriority: number;
}

/** By the first label of a group, as upstream ranks them. */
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
  storagemigration: 15_800,
};
const versionPriorities: Readonly<Record<string, number>> = {
  'v1.': 1,
  'v2.autoscaling': 30,
  'v1.flowcontrol.apiserver.k8s.io': 21,
  'v1.resource.k8s.io': 21,
};

export const customPriorities: Priorities = { groupPriorityMinimum: 1000, versionPriority: 100 };

/**
 * Returns the discovery priorities of a built-in group. A group that upstream leaves to an extension server comes last,
 * as it would there.
 */
export function ownPriorities(group: string, version: string): Priorities {
  return {
    groupPriorityMinimum: builtInGroups.has(group) ? (groupPriorities[group.split('.')[0]!] ?? 100) : 100,
    versionPriority: versionPriorities[`${version}.${group}`] ?? 15,
  };
}
