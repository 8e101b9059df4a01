import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import {
  cronjobs,
  daemonsets,
  deployments,
  jobs,
  replicasets,
  statefulsets,
} from '../../../daemon/apimachinery/types/resources.ts';
import type { Facts } from '../facts.ts';
import type { Walk } from '../walk.ts';
import { editCommand } from '../words.ts';

const controllers: readonly Resource[] = [replicasets, deployments, statefulsets, daemonsets, jobs, cronjobs];

/** The workload at the top of an object's controllers, or the object itself. */
export function topOwner(object: KubernetesObject, facts: Facts): KubernetesObject {
  let top = object;
  // A ReplicaSet or Job, then its Deployment or CronJob.
  for (let level = 0; level < 2; level++) {
    const reference = controllerOf(top);
    const resource = controllers.find(({ kind }) => kind === reference?.kind);
    const owner = resource && facts.get(resource, top.metadata?.namespace, reference?.name ?? '', { quiet: true });
    if (owner) top = owner;
  }
  return top;
}

/** The command that edits the template of a pod. None for a pod or Job of its own, which must be created again. */
export function editTemplate(object: KubernetesObject, { facts }: Walk): string | undefined {
  const owner = topOwner(object, facts);
  return owner.kind === 'Pod' || owner.kind === 'Job' ? undefined : editCommand(owner);
}
