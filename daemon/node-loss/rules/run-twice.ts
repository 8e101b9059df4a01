// Whether a pod may run beside its replacement. All that Balsa does sooner or later than Kubernetes rests on this answer:
// the hold before SIGTERM, resets of connections, early replacement, a drain's surge, respreading, and their predictions.
//
// A second copy of a database corrupts its files, so the answer is yes only on evidence. Either several replicas already
// run side by side, or an only replica serves requests and has nothing that a second copy could damage or take away, or
// its owner says so.

import { hostPortsOf } from '../../apimachinery/host-ports.ts';
import { scaledValue } from '../../apimachinery/int-or-string.ts';
import { controllerOf, isControlledBy } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Job } from '../../apimachinery/types/batch-v1.ts';
import type { Container, Pod, PodSpec, PodTemplateSpec, Service } from '../../apimachinery/types/core-v1.ts';
import { hasData, writtenVolumesOf } from '../../apimachinery/written-volumes.ts';
import { fastFailoverChoiceOf } from './fast-failover-annotation.ts';

/** Why a pod must not run beside its replacement. Each text follows the pod's name. */
export const reasonsToRunOnce = {
  NoController: 'has no controller',
  StatefulSet: 'belongs to a StatefulSet',
  Job: 'belongs to a Job',
  OtherController: 'does not belong to a Deployment',
  OptedOut: 'has opted out with the annotation balsa.io/fast-failover',
  Recreate: 'has the Recreate strategy',
  NoSurge: 'has a maxSurge of 0',
  OnlyWriter: 'is an only replica that writes to a persistent volume',
  NodeAddress: "is an only replica that clients reach at its node's address",
  NodeHardware: 'is an only replica that may use the hardware of its node',
  NoService: 'is an only replica without a Service, so it may work on its own, as a bot or a queue worker does',
} as const;
export type ReasonToRunOnce = keyof typeof reasonsToRunOnce;

/** An owner that is not found is no evidence, so the pod then runs once. */
export interface WorkloadLookups {
  replicaSet(namespace: string, name: string): ReplicaSet | null | undefined;
  deployment(namespace: string, name: string): Deployment | null | undefined;
  /** The Services that select the pod. */
  servicesOf(pod: Pod): readonly Service[];
}

/**
 * Returns undefined if the pod may run beside its replacement. The first step that applies decides.
 *
 * 1. A pod runs once unless it belongs to a Deployment, or to a ReplicaSet without a controller.
 * 2. A pod that has opted out runs once.
 * 3. With several replicas, pods already run side by side, so this one may run twice.
 * 4. An only replica runs once if its Deployment's strategy forbids a second pod, even if it has
 *    opted in.
 * 5. An only replica that has opted in may run twice.
 * 6. Any other runs once if it writes to a persistent volume, is reached at its node's address, or
 *    may use its node's hardware.
 * 7. So does one without a Service. Taking the traffic from a pod makes it idle only if traffic is what it works on.
 */
export function whyRunsOnce(pod: Pod, lookups: WorkloadLookups): ReasonToRunOnce | undefined {
  const kind = controllerOf(pod)?.kind;
  if (kind === undefined) return 'NoController';
  if (kind === 'StatefulSet' || kind === 'Job') return kind;
  const set = replicaSetOf(pod, lookups);
  const deployment = set && deploymentOf(set, lookups);
  if (set === undefined || (deployment === undefined && controllerOf(set) !== undefined)) return 'OtherController';

  const choice = fastFailoverChoiceOf(pod);
  if (choice === false) return 'OptedOut';
  if (((deployment ?? set).spec.replicas ?? 1) > 1) return undefined;

  const strategy = deployment && whyNoSurge(deployment);
  if (strategy !== undefined || choice === true) return strategy;
  const written = writtenVolumesOf(pod.spec);
  if (hasData(pod.spec) || written.some(({ ephemeral }) => ephemeral)) return 'OnlyWriter';
  if (isReachedAtNode(pod, lookups)) return 'NodeAddress';
  // What else it can write to is a socket or a device of its node.
  if (written.length > 0 || mayUseHardware(pod.spec)) return 'NodeHardware';
  return lookups.servicesOf(pod).length === 0 ? 'NoService' : undefined;
}

/** Whether the pods of a template that has one replica, or one on each node, must take turns. */
export const needsOneWriter = (template: PodTemplateSpec | undefined): boolean =>
  template !== undefined && hasData(template.spec) && fastFailoverChoiceOf(template) !== true;

/** Whether the Deployment's pods must take turns if they have data. Steps 3 to 5 of `whyRunsOnce`, for its template. */
export const allowsOnePod = (deployment: Deployment): boolean =>
  (deployment.spec.replicas ?? 1) <= 1 &&
  (whyNoSurge(deployment) !== undefined || fastFailoverChoiceOf(deployment.spec.template) !== true);

/** Returns the name of the set's workload if that has one replica, which must be alone with its data. */
export function onlyWriterOf(
  set: KubernetesObject,
  replicas: number,
  template: PodTemplateSpec | undefined,
  lookups: WorkloadLookups,
): string | undefined {
  if (controllerOf(set) === undefined)
    return replicas <= 1 && needsOneWriter(template) ? set.metadata?.name : undefined;

  const deployment = deploymentOf(set as ReplicaSet, lookups);
  return deployment && allowsOnePod(deployment) && hasData(template?.spec) ? deployment.metadata.name : undefined;
}

/** Whether the Job runs one pod at a time, which must be alone with its data. */
export const isOnlyWriterJob = ({ spec: { parallelism = 1, completions = parallelism, template } }: Job): boolean =>
  Math.min(parallelism, completions) <= 1 && needsOneWriter(template);

export function replicaSetOf(pod: Pod, lookups: WorkloadLookups): ReplicaSet | undefined {
  const owner = controllerOf(pod);
  const set = owner?.kind === 'ReplicaSet' && lookups.replicaSet(pod.metadata.namespace ?? '', owner.name);
  return set && isControlledBy(pod, set) ? set : undefined;
}

export function deploymentOf(set: Pick<ReplicaSet, 'metadata'>, lookups: WorkloadLookups): Deployment | undefined {
  const owner = controllerOf(set);
  const deployment = owner?.kind === 'Deployment' && lookups.deployment(set.metadata.namespace ?? '', owner.name);
  return deployment && isControlledBy(set, deployment) ? deployment : undefined;
}

/** The part of a Deployment's strategy that forbids more pods than it has replicas. */
export function whyNoSurge({ spec: { strategy, replicas = 1 } }: Deployment): 'Recreate' | 'NoSurge' | undefined {
  if (strategy?.type === 'Recreate') return 'Recreate';
  // A percentage of a Deployment that was scaled to zero says nothing about its last pod.
  return scaledValue(strategy?.rollingUpdate?.maxSurge ?? 1, Math.max(replicas, 1), true) === 0 ? 'NoSurge' : undefined;
}

/** Multus gives the pod a second interface on the node's own network, often with a fixed address. */
const multusAnnotation = 'k8s.v1.cni.cncf.io/networks';

function isReachedAtNode(pod: Pod, lookups: WorkloadLookups): boolean {
  if (pod.spec.hostNetwork === true || hostPortsOf(pod).length > 0) return true;
  if (pod.metadata.annotations?.[multusAnnotation] !== undefined) return true;
  return lookups.servicesOf(pod).some(({ spec }) => spec.externalTrafficPolicy === 'Local');
}

/** Device plugins name their resources with a domain. A privileged container has all of the node's devices. */
const hasDevices = ({ resources, securityContext }: Container): boolean =>
  securityContext?.privileged === true || Object.keys(resources?.limits ?? {}).some((name) => name.includes('/'));

/** People pin a pod by its node's name when a stick or a printer is plugged in there. */
function isPinned({ nodeSelector, affinity }: PodSpec): boolean {
  const hostname = 'kubernetes.io/hostname';
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const names = terms.map(({ matchExpressions = [], matchFields = [] }) =>
    [...matchExpressions.filter(({ key }) => key === hostname), ...matchFields].find(
      ({ operator }) => operator === 'In',
    ),
  );
  const allowsOneNode = names.every(Boolean) && new Set(names.flatMap((name) => name?.values ?? [])).size === 1;
  return nodeSelector?.[hostname] !== undefined || allowsOneNode;
}

function mayUseHardware(spec: PodSpec): boolean {
  const { containers, initContainers = [], resourceClaims = [] } = spec;
  return resourceClaims.length > 0 || [...containers, ...initContainers].some(hasDevices) || isPinned(spec);
}
