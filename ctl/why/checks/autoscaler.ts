import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { HorizontalPodAutoscaler } from '../../../daemon/apimachinery/types/autoscaling-v2.ts';
import { deployments, pods, replicasets, statefulsets } from '../../../daemon/apimachinery/types/resources.ts';
import { mayBeScaling } from '../../../daemon/health/rules/autoscalers.ts';
import { asAwaited, type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import type { Check } from '../walk.ts';
import { editCommand, shortName, some } from '../words.ts';
import { checkConditions } from './conditions.ts';
import { topOwner } from './pod-owner.ts';

const scalable: readonly Resource[] = [deployments, statefulsets, replicasets];

export const scales = ({ spec }: HorizontalPodAutoscaler, { kind, metadata }: KubernetesObject): boolean =>
  spec?.scaleTargetRef.kind === kind && spec?.scaleTargetRef.name === metadata?.name;

function atLimit({ spec, status }: HorizontalPodAutoscaler): Cause[] {
  if (!status?.conditions?.some((one) => one.status === 'True' && one.reason === 'TooManyReplicas')) return [];
  const summary = `the load asks for more than its maxReplicas of ${spec?.maxReplicas}`;
  return [{ ...rated('Autoscaler'), summary, next: "raise spec.maxReplicas, or the pods' requests" }];
}

/** An autoscaler measures every pod that its target's selector matches, whoever owns it. */
function foreignPods(target: Deployment, facts: Facts): Cause[] {
  const labels = labelSelectorMatcher(target.spec.selector);
  const others = (facts.list(pods, { namespace: target.metadata.namespace, labels, quiet: true }) ?? [])
    .map((pod) => topOwner(pod, facts))
    // An object that still has an owner was not followed to the top.
    .filter(
      ({ metadata }) => metadata?.uid !== topOwner(target, facts).metadata?.uid && !metadata?.ownerReferences?.length,
    );
  if (others.length === 0) return [];
  const summary = `it also measures ${some(others.map(shortName))}, whose labels match its target's selector ${labels}`;
  const next = `give those pods other labels, or create ${shortName(target)} again with a selector of its own`;
  return [{ ...rated('Autoscaler'), summary, next }];
}

export const checkAutoscaler: Check<HorizontalPodAutoscaler> = (scaler, { facts, follow }) => {
  const { namespace } = scaler.metadata;
  const { apiVersion = '', kind = '', name = '' } = scaler.spec?.scaleTargetRef ?? {};
  const resource = scalable.find((one) => one.kind === kind);
  const target = resource && facts.get(resource, namespace, name, { optional: true });
  // No waiting helps with a kind that the cluster does not serve.
  const isEarly = (): boolean => mayBeScaling(scaler, facts.now) && facts.resourceOf(apiVersion, kind) !== null;
  if (resource === undefined || target !== null)
    return [
      ...(target ? [...follow(target), ...foreignPods(target as Deployment, facts)] : []),
      ...checkConditions(scaler).map((found) => (isEarly() ? asAwaited(found) : found)),
      ...atLimit(scaler),
    ];
  const names = namesOf(facts, resource, namespace);
  return {
    ...rated('Autoscaler/withoutTarget'),
    missing: { kind: resource.kind, name },
    summary: `its target ${kind} ${name} does not exist${didYouMean(name, names)}`,
    evidence: [`the namespace has: ${some(names, 8) || 'none'}`],
    next: `create that ${kind}, or correct spec.scaleTargetRef.name`,
    command: editCommand(scaler),
  };
};
