import { matchLabels } from '../../../daemon/apimachinery/label-selector.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Cause, isTrouble, warning } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Check, Walk } from '../walk.ts';
import { scales } from './autoscaler.ts';
import { usesOf } from './ingress.ts';
import { contents } from './namespace.ts';
import { hasSelector } from './service.ts';

const beside = <T extends KubernetesObject>(
  { metadata }: KubernetesObject,
  resource: Resource<T>,
  facts: Facts,
): readonly T[] => facts.list(resource, { namespace: metadata?.namespace, optional: true }) ?? [];

const servicesFor = (object: KubernetesObject, labels: Record<string, string> | undefined, facts: Facts): Service[] =>
  beside(object, resources.services, facts).filter(
    (service) => hasSelector(service) && matchLabels(service.spec.selector).matches(labels),
  );

const ofWorkload = (workload: Deployment, facts: Facts): KubernetesObject[] => [
  ...servicesFor(workload, workload.spec.template.metadata?.labels, facts),
  ...beside(workload, resources.horizontalpodautoscalers, facts).filter((scaler) => scales(scaler, workload)),
];

/** By kind: the objects that lead to an object, or act on it. */
const related: Readonly<Record<string, (object: never, facts: Facts) => readonly KubernetesObject[]>> = {
  Deployment: ofWorkload,
  StatefulSet: ofWorkload,
  DaemonSet: ofWorkload,
  Pod: (pod: Pod, facts) => servicesFor(pod, pod.metadata.labels, facts),
  Service: (service: Service, facts) =>
    beside(service, resources.ingresses, facts).filter((ingress) =>
      usesOf(ingress).some(({ backend }) => backend?.name === service.metadata.name),
    ),
};

/** An object works although one of these does not, so their faults are its warnings. */
export const checkRelated = (object: KubernetesObject, { facts, follow }: Walk): Cause[] =>
  (own(related, object.kind ?? '')?.(object as never, facts) ?? [])
    .flatMap(follow)
    .filter((cause) => isTrouble(cause) && cause.path.length === 1)
    .map((cause) => ({ ...cause, ...warning }));

/** What an operator has made for its custom resource. */
export const checkOwned: Check<KubernetesObject> = (owner, { facts, follow }) =>
  facts.thorough
    ? contents
        .flatMap((resource) => beside(owner, resource, facts))
        .filter(({ metadata }) => metadata?.ownerReferences?.some(({ uid }) => uid === owner.metadata?.uid))
        .flatMap(follow)
    : undefined;
