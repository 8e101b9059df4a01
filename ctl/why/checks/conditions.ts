import type { AnyCondition } from '../../../daemon/apimachinery/conditions.ts';
import { entriesOf } from '../../../daemon/apimachinery/gateway-api.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { APIService } from '../../../daemon/apimachinery/types/apiregistration-v1.ts';
import { commandText } from '../../../daemon/health/problem.ts';
import { mayBeStarting } from '../../../daemon/health/rules/api-services.ts';
import { stepForReason } from '../advice.ts';
import type { Finding } from '../explanation.ts';
import type { Check } from '../walk.ts';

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
export function failing(object: KubernetesObject, conditions: readonly Condition[] | undefined, where = ''): Finding[] {
  return entriesOf(conditions).flatMap(({ type, status, reason, message, observedGeneration }) => {
    const [, bad] = badStatuses.find(([pattern]) => pattern.test(type)) ?? [];
    const isPending = bad === 'False' && status === 'Unknown';
    if (bad === undefined || (status !== bad && !isPending) || harmlessReasons.includes(reason)) return [];
    const isOutdated = (observedGeneration ?? Infinity) < (object.metadata?.generation ?? 0);
    return {
      id: 'Condition',
      severity: isPending || isOutdated ? 'waiting' : 'fault',
      summary: `${where}${type} is ${status}${reason ? ` (${reason})` : ''}`,
      evidence: message ? [String(message)] : [],
      ...stepForReason(object, reason),
    };
  });
}

export const checkApiService: Check<APIService> = (service, { facts }) =>
  checkConditions(service).map((finding) => ({
    ...finding,
    ...(mayBeStarting(service, facts.now) && { severity: 'waiting' }),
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

/** The fallback for kinds without checks of their own. */
export const checkConditions = (object: KubernetesObject): Finding[] =>
  failing(object, (object as { status?: { conditions?: Condition[] } }).status?.conditions);
