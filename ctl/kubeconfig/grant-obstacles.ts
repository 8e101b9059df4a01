// Reads what keeps a grant from being confined to its namespace. It changes nothing.

import { violations } from '../../daemon/api/admission/pod-security/checks.ts';
import { latest } from '../../daemon/api/admission/pod-security/policy.ts';
import { isPodTerminal } from '../../daemon/apimachinery/conditions.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { CronJob, Job } from '../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod, PodTemplateSpec } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import { isForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';

/** The priority classes whose pods displace those of every namespace, the cluster's own among them. */
export const systemPriorities = ['system-cluster-critical', 'system-node-critical'];

const podSources = [
  resources.deployments,
  resources.statefulsets,
  resources.daemonsets,
  resources.cronjobs,
  resources.jobs,
  resources.replicasets,
  resources.replicationcontrollers,
  resources.pods,
] as readonly Resource[];

/**
 * Lists the objects of all `types`, each with its kind, and leaves out what the caller may not list. Such a caller is
 * a namespace's administrator, whom the API lets pass on only the rights that they have themselves.
 */
export async function listReadable(
  client: ControlClient,
  types: readonly Resource[],
  namespace: string,
  isEverywhere = false,
): Promise<KubernetesObject[]> {
  const list = async (type: Resource, scope: { namespace?: string }): Promise<KubernetesObject[]> => {
    try {
      return await apiOf(client).items(type, scope);
    } catch (error) {
      if (!isForbidden(error)) throw error;
      return type.namespaced && scope.namespace === undefined ? list(type, { namespace }) : [];
    }
  };
  const lists = types.map((type) => list(type, type.namespaced && !isEverywhere ? { namespace } : {}));
  return (await Promise.all(lists)).flat();
}

/** Returns the pod that an object is or will make. What has ended makes none, and a Deployment speaks for its revisions. */
function podOf(object: KubernetesObject): PodTemplateSpec | undefined {
  if (object.kind === 'Pod') return isPodTerminal(object as Pod) ? undefined : (object as Pod);
  if (object.kind === 'CronJob') return (object as CronJob).spec.jobTemplate.spec?.template;
  if (object.kind === 'ReplicaSet' && controllerOf(object)?.kind === 'Deployment') return undefined;

  const { spec, status } = object as Job;
  const hasEnded =
    object.kind === 'Job' &&
    status?.conditions?.some(({ type, status }) => status === 'True' && (type === 'Complete' || type === 'Failed'));
  return hasEnded ? undefined : spec?.template;
}

/** Names the pods and workloads of a namespace that its confinement would refuse, each with what it needs. */
export async function demandingPods(client: ControlClient, namespace: string): Promise<string[]> {
  return (await listReadable(client, podSources, namespace)).flatMap((object) => {
    const { metadata, spec } = podOf(object) ?? {};
    if (spec === undefined) return [];

    const name = `${object.kind?.toLowerCase()}/${object.metadata?.name}`;
    const reasons = violations({ level: 'baseline', minor: latest }, metadata, spec).map(({ reason }) => reason);
    if (reasons.length > 0) return `${name} needs more than Pod Security's baseline: ${reasons.join(', ')}`;
    const { priorityClassName = '' } = spec;
    return systemPriorities.includes(priorityClassName) ? `${name} needs the priority class ${priorityClassName}` : [];
  });
}
