// An aggregated API that does not answer fails its clients, and no namespace can be deleted meanwhile.
import { findCondition } from '../../apimachinery/conditions.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { APIService } from '../../apimachinery/types/apiregistration-v1.ts';
import { apiservices } from '../../apimachinery/types/resources.ts';
import { own } from '../../lib/own-keys.ts';
import { askWhy, subjectText } from '../problem.ts';
import type { ObjectRule } from '../rule.ts';

/** The time of Kubernetes' alert KubeAggregatedAPIDown. It covers an installation, a rollout and a reboot. */
const graceMs = 300_000;

/** By the reason of the condition Available. Its message can quote the extension server. */
const causes: Readonly<Record<string, string>> = {
  ServiceNotFound: 'its Service does not exist',
  ServicePortError: 'its Service lacks its port',
  EndpointsNotFound: 'its Service has no ready pod',
  MissingEndpoints: 'its Service has no ready pod',
};

/** Whether the APIService has become unavailable so recently that its server may only be starting. */
export const mayBeStarting = ({ status }: APIService, now: number): boolean =>
  now < timeOf(findCondition(status?.conditions, 'Available')?.lastTransitionTime) + graceMs;

export const apiServiceRule: ObjectRule<APIService> = {
  name: 'api-services',
  judges: apiservices,
  prepare: (facts) => (service) => {
    const available = findCondition(service.status?.conditions, 'Available');
    if (available?.status !== 'False' || mayBeStarting(service, facts.now)) return [];
    const object = { kind: 'APIService', name: service.metadata.name ?? '' };
    return [
      {
        id: `apiservice/${object.name}`,
        kind: 'ApiUnavailable',
        object,
        level: 'will-break',
        since: timeOf(available.lastTransitionTime) || undefined,
        summary: `${subjectText(object)} is not available`,
        cause: own(causes, available.reason ?? '') ?? 'its server does not answer the discovery request',
        next: askWhy(object),
        quoted: { text: available.message },
      },
    ];
  },
};
