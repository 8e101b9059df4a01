// The ReplicaSet's part in "never two": see daemon/apimachinery/balsa/predecessors.ts.
import { deploymentOf, type WorkloadLookups, whyNoSurge } from '../../apimachinery/balsa/run-twice.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { writeToSameVolume } from '../../apimachinery/written-volumes.ts';
import type { ControllerContext } from '../controller-context.ts';
import { readinessOf } from '../node/node-health.ts';
import { controlledBy } from '../workload/pod-index.ts';
import { isTerminating } from '../workload/pod-state.ts';

/** Returns the set's Deployment if it allows only one pod at a time, and that pod writes to a volume that outlives it. */
export function neverTwoDeploymentOf(set: ReplicaSet, lookups: WorkloadLookups): Deployment | undefined {
  const deployment = deploymentOf(set, lookups);
  if (deployment === undefined || (deployment.spec.replicas ?? 1) > 1 || whyNoSurge(deployment) === undefined)
    return undefined;
  const spec = set.spec.template?.spec;
  return writeToSameVolume(spec, spec) ? deployment : undefined;
}

/**
 * Returns a pod of the Deployment that is on its way out, but may still write to a volume of the set's next pod.
 * Nobody will ever report the end of a pod on a node that stays silent, so Kubernetes' rules apply to such a pod.
 */
export function runningPredecessorOf(
  context: ControllerContext,
  set: ReplicaSet,
  deployment: Deployment,
): Pod | undefined {
  const mayStillWrite = (pod: Pod): boolean => {
    if (isPodTerminal(pod) || pod.metadata.deletionGracePeriodSeconds === 0) return false;
    const node = context.informer(nodes).lister.get(pod.spec.nodeName ?? '');
    return (
      node !== undefined && readinessOf(node) !== 'Unknown' && writeToSameVolume(pod.spec, set.spec.template?.spec)
    );
  };
  // In a rollout, the new set may grow before the old set has deleted its pod.
  return controlledBy(context.informer(replicasets), deployment.metadata.uid ?? '')
    .flatMap(({ metadata, spec }) =>
      controlledBy(context.informer(pods), metadata.uid ?? '').filter(
        (pod) => isTerminating(pod) || spec.replicas === 0,
      ),
    )
    .find(mayStillWrite);
}
