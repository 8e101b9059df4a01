// Steps that the scenarios of Deployments, ReplicaSets, StatefulSets and DaemonSets share.

import type { Resource } from '../../../../daemon/apimachinery/resource.ts';
import { podTemplate } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import type { ScenarioCluster } from './cluster.ts';

export const rollingUpdate = (fields: object) => ({ type: 'RollingUpdate', rollingUpdate: fields });

export const volumeClaimTemplates = [
  { metadata: { name: 'data' }, spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } } },
];

export function workloadSteps(cluster: ScenarioCluster, resource: Resource) {
  const edit = (name: string, spec: object) => cluster.patch(resource, name, { spec });
  return {
    edit,
    async setImage(image: string, ...names: string[]): Promise<void> {
      for (const name of names) await edit(name, { template: podTemplate(name, { image }) });
    },
    async scale(replicas: number, ...names: string[]): Promise<void> {
      for (const name of names) await edit(name, { replicas });
    },
  };
}

export async function podOf(cluster: ScenarioCluster, app: string, nodeName?: string): Promise<Pod> {
  return (await cluster.pods(`app=${app}`)).find(({ spec }) => nodeName === undefined || spec.nodeName === nodeName)!;
}

/** A known difference in the steps whose label matches the pattern. */
export const staleDaemonSetStatus = (label: string) => ({
  line: new RegExp(`^${label}: DaemonSet \\S+ \\.status`),
  why: "Upstream counts a DaemonSet's nodes again only when one needs a pod created or deleted. Ours does at every change.",
});

export const recreationEvents = {
  line: /Events of StatefulSet \S+ Recreating(Failed|Terminated)Pod is/,
  why: 'Ours says why it replaces a finished pod. Upstream reports only the deletion.',
};
