import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { HorizontalPodAutoscaler } from '../../../daemon/apimachinery/types/autoscaling-v2.ts';
import { deployments, replicasets, statefulsets } from '../../../daemon/apimachinery/types/resources.ts';
import { type Finding, warning } from '../explanation.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import type { Check } from '../walk.ts';
import { editCommand, some } from '../words.ts';
import { checkConditions } from './conditions.ts';

const scalable: readonly Resource[] = [deployments, statefulsets, replicasets];

export const scales = ({ spec }: HorizontalPodAutoscaler, { kind, metadata }: KubernetesObject): boolean =>
  spec?.scaleTargetRef.kind === kind && spec?.scaleTargetRef.name === metadata?.name;

function atLimit({ spec, status }: HorizontalPodAutoscaler): Finding[] {
  if (!status?.conditions?.some((one) => one.status === 'True' && one.reason === 'TooManyReplicas')) return [];
  const summary = `the load asks for more than its maxReplicas of ${spec?.maxReplicas}`;
  return [{ ...warning, id: 'Autoscaler', summary, next: "raise spec.maxReplicas, or the pods' requests" }];
}

export const checkAutoscaler: Check<HorizontalPodAutoscaler> = (scaler, { facts, follow }) => {
  const { namespace } = scaler.metadata;
  const { kind, name = '' } = scaler.spec?.scaleTargetRef ?? {};
  const resource = scalable.find((one) => one.kind === kind);
  const target = resource && facts.get(resource, namespace, name, { optional: true });
  if (resource === undefined || target !== null)
    return [...(target ? follow(target) : []), ...checkConditions(scaler), ...atLimit(scaler)];
  const names = namesOf(facts, resource, namespace);
  return {
    id: 'Autoscaler',
    severity: 'fault',
    summary: `its target ${kind} ${name} does not exist${didYouMean(name, names)}`,
    evidence: [`the namespace has: ${some(names, 8) || 'none'}`],
    next: `create that ${kind}, or correct spec.scaleTargetRef.name`,
    command: editCommand(scaler),
  };
};
