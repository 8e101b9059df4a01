// Finds the applications that are down while one of their pods uses its grace period. A database may refuse new clients
// and wait minutes for the old ones, and its successor does not start before it has stopped.
import { operatorOf } from '../../apimachinery/balsa/operators.ts';
import { isPodReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import { matchLabels } from '../../apimachinery/label-selector.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../../apimachinery/types/resources.ts';
import { own } from '../../lib/own-keys.ts';
import { subjectText } from '../problem.ts';
import type { ObjectRule } from '../rule.ts';
import { isSilentOrNotReady } from './pod-trouble.ts';
import { podGraceMs } from './progress.ts';
import { applicationOf, applicationProblem, countsOf, topOwnerOf, workloadSources } from './workloads.ts';

/** The deletion timestamp is the end of the grace period. */
const stopBeganAt = ({ metadata }: Pod): number =>
  timeOf(metadata.deletionTimestamp) - (metadata.deletionGracePeriodSeconds ?? 0) * 1000;

export const isSlowToStop = (pod: Pod, now: number): boolean =>
  pod.metadata.deletionTimestamp !== undefined && !isPodTerminal(pod) && now >= stopBeganAt(pod) + podGraceMs;

/** A pod has no successor if it has no controller, is a task, or its workload was deleted or scaled to zero. */
function expectsSuccessor(topOwner: KubernetesObject): boolean {
  if (topOwner.kind === 'Pod') return operatorOf(topOwner) !== undefined;
  if (topOwner.kind === 'Job' || topOwner.kind === 'CronJob') return false;
  return topOwner.metadata?.deletionTimestamp === undefined && countsOf(topOwner).wanted > 0;
}

/** An operator takes its old primary out of the Service at once, by changing the label that has the pod's role. */
function wasEndpointOf(service: Service, pod: Pod, topOwner: KubernetesObject): boolean {
  const selector = Object.entries(service.spec.selector ?? {});
  const labels = pod.metadata.labels ?? {};
  const differing = selector.filter(([key, value]) => own(labels, key) !== value);
  if (differing.length === 0) return selector.length > 0;

  const operator = operatorOf(service);
  return differing.length === 1 && operator !== undefined && operator.uid === operatorOf(topOwner)?.uid;
}

/**
 * Returns the names of the stopping pod's Services that have no endpoint until its successor serves. `nearby` has the
 * objects of its namespace. A stopping pod that is still Ready counts, because it gets the traffic if no other does.
 */
export function servicesWaitingFor(
  pod: Pod,
  topOwner: KubernetesObject,
  nearby: { readonly services: readonly Service[]; readonly pods: readonly Pod[] },
): string[] {
  if (!expectsSuccessor(topOwner)) return [];

  const hasEndpoint = ({ spec }: Service): boolean => {
    const selector = matchLabels(spec.selector);
    return nearby.pods.some((one) => isPodReady(one) && selector.matches(one.metadata.labels));
  };
  return nearby.services
    .filter((service) => service.spec.type !== 'ExternalName' && wasEndpointOf(service, pod, topOwner))
    .filter((service) => !hasEndpoint(service))
    .map(({ metadata }) => metadata.name ?? '');
}

export const withoutEndpoint = (names: readonly string[]): string =>
  `these Services have no ready endpoint: ${names.join(', ')}`;

export const slowStopRule: ObjectRule<Pod> = {
  name: 'slow-stops',
  judges: pods,
  mayRead: [...workloadSources, nodes],
  mayAlsoRead: (facts) => (facts.list(pods).some((pod) => isSlowToStop(pod, facts.now)) ? [services] : []),
  prepare(facts) {
    if (!facts.list(pods).some((pod) => isSlowToStop(pod, facts.now))) return () => [];
    const servicesIn = Map.groupBy(facts.list(services), ({ metadata }) => metadata.namespace);
    const readyPodsIn = Map.groupBy(facts.list(pods).filter(isPodReady), ({ metadata }) => metadata.namespace);

    return (pod) => {
      // A pod on a lost node does not stop at all, which the rules for nodes and pods say.
      if (!isSlowToStop(pod, facts.now) || isSilentOrNotReady(facts.get(nodes, undefined, pod.spec.nodeName ?? '')))
        return [];

      const { namespace, name } = pod.metadata;
      const nearby = { services: servicesIn.get(namespace) ?? [], pods: readyPodsIn.get(namespace) ?? [] };
      const waiting = servicesWaitingFor(pod, topOwnerOf(pod, facts), nearby);
      if (waiting.length === 0) return [];

      const application = applicationOf(pod, facts);
      const message = `pod ${name} is still shutting down, and ${withoutEndpoint(waiting)}`;
      const problem = applicationProblem(application, { reason: 'Terminating', message, since: stopBeganAt(pod) });
      return [{ ...problem, summary: `${subjectText(application)} is down` }];
    };
  },
};
