import type { AnyCondition } from '../../../daemon/apimachinery/conditions.ts';
import { entriesOf } from '../../../daemon/apimachinery/gateway-api.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { APIService } from '../../../daemon/apimachinery/types/apiregistration-v1.ts';
import { commandText } from '../../../daemon/health/problem.ts';
import { mayBeStarting } from '../../../daemon/health/rules/api-services.ts';
import { startingMs } from '../../../daemon/health/rules/progress.ts';
import { stepForReason } from '../advice.ts';
import { asAwaited, type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Check } from '../walk.ts';
import { since } from '../words.ts';

export type Condition = AnyCondition & { readonly observedGeneration?: number };

/** The status that means trouble, by the end of a condition's type. Other types say nothing about health. */
const badStatuses: readonly (readonly [RegExp, string])[] = [
  [/(Degraded|Failed|Failure|Stalled|Error|Denied|Conflicted|PartiallyInvalid|NotReady)$/, 'True'],
  [/^(Ready|Available|Healthy|Synced|Established|NamesAccepted|AbleToScale|ScalingActive)$/, 'False'],
  [/^(Accepted|Programmed|ResolvedRefs)$/, 'False'],
];
/** An autoscaler whose target was scaled to zero. */
const harmlessReasons: readonly unknown[] = ['ScalingDisabled'];

/** The failing ones of `conditions`, which belong to `object` or to the part of it that `where` names. */
export function failing(object: KubernetesObject, conditions: readonly Condition[] | undefined, where = ''): Cause[] {
  return entriesOf(conditions).flatMap(({ type, status, reason, message, observedGeneration }) => {
    const [, bad] = badStatuses.find(([pattern]) => pattern.test(type)) ?? [];
    const isPending = bad === 'False' && status === 'Unknown';
    if (bad === undefined || (status !== bad && !isPending) || harmlessReasons.includes(reason)) return [];
    const isOutdated = (observedGeneration ?? Infinity) < (object.metadata?.generation ?? 0);
    return {
      ...rated(isPending || isOutdated ? 'Condition/pending' : 'Condition'),
      summary: `${where}${type} is ${status}${reason ? ` (${reason})` : ''}`,
      evidence: message ? [String(message)] : [],
      ...stepForReason(object, reason),
    };
  });
}

export const checkApiService: Check<APIService> = (service, { facts }) =>
  checkConditions(service).map((finding) => ({
    ...(mayBeStarting(service, facts.now) ? asAwaited(finding) : finding),
    next: 'repair its server, or delete the APIService if its add-on was removed',
    ...(service.spec?.service && {
      command: commandText([
        'balsactl',
        'why',
        `service/${service.spec.service.name}`,
        '-n',
        `${service.spec.service.namespace}`,
      ]),
    }),
  }));

const conditionsOf = (object: KubernetesObject): Condition[] | undefined =>
  (object as { status?: { conditions?: Condition[] } }).status?.conditions;

/** The fallback for kinds without checks of their own. */
export const checkConditions = (object: KubernetesObject): Cause[] => failing(object, conditionsOf(object));

/** The conditions that are False until an object's pods are ready. */
const readiness = /^(Ready|Available|Healthy)$/;

/**
 * For an object whose pods are on their way: it may be unready for as long as a pod may take to start. After that the
 * pods are no excuse, because an operator may create new ones for ever.
 */
export const checkConditionsOfStarting = (object: KubernetesObject, facts: Facts): Cause[] =>
  entriesOf(conditionsOf(object)).flatMap((condition) => {
    const ageMs = since(condition.lastTransitionTime ?? object.metadata?.creationTimestamp, facts);
    const isExpected = readiness.test(condition.type) && ageMs < startingMs;
    return failing(object, [condition]).map((found) => (isExpected ? asAwaited(found) : found));
  });
