import { isPodActive, isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import { entriesOf } from '../../../daemon/apimachinery/gateway-api.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { asWarning, isFault, isMild, isTrouble, type TracedCause } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { type Check, findingsOf, type Walk } from '../walk.ts';
import { count } from '../words.ts';
import { scales } from './autoscaler.ts';
import { checkConditions, checkConditionsOfStarting } from './conditions.ts';
import { httproutes } from './gateway.ts';
import { usesOf } from './ingress.ts';
import { contents } from './namespace.ts';
import { isKnownReady } from './pod-node.ts';
import type { Workload } from './pod-owner.ts';
import { isMeantFor, selects } from './selector.ts';

const beside = <T extends KubernetesObject>(
  { metadata }: KubernetesObject,
  resource: Resource<T>,
  facts: Facts,
): readonly T[] => facts.list(resource, { namespace: metadata?.namespace, optional: true }) ?? [];

/** Also a Service that is meant for the workload and does not select it. */
const servicesFor = (object: Workload, facts: Facts): Service[] =>
  beside(object, resources.services, facts).filter(
    (service) =>
      selects(service, object) ||
      (object.kind !== 'Pod' && service.spec.type !== 'ExternalName' && isMeantFor(service, object)),
  );

function routesTo({ metadata }: Service, facts: Facts): KubernetesObject[] {
  const routes = facts.list(httproutes, { namespace: metadata.namespace, quiet: true }) ?? [];
  return [
    ...beside({ metadata }, resources.ingresses, facts).filter((ingress) =>
      usesOf(ingress).some(
        ({ backend }) => backend && (backend.name === metadata.name || typoOf(backend.name, [metadata.name ?? ''])),
      ),
    ),
    ...routes.filter(({ spec }) =>
      entriesOf(spec?.rules).some(({ backendRefs }) =>
        entriesOf(backendRefs).some(({ name }) => name === metadata.name),
      ),
    ),
  ];
}

function ofWorkload(workload: Workload, facts: Facts): KubernetesObject[] {
  const services = servicesFor(workload, facts);
  return [
    ...services,
    ...new Set(services.flatMap((service) => routesTo(service, facts))),
    ...beside(workload, resources.horizontalpodautoscalers, facts).filter(
      (scaler) =>
        scales(scaler, workload) ||
        scaler.metadata.name === workload.metadata?.name ||
        typoOf(scaler.spec?.scaleTargetRef.name ?? '', [workload.metadata?.name ?? '']) ||
        (scaler.spec?.scaleTargetRef.name === workload.metadata?.name &&
          typoOf(scaler.spec?.scaleTargetRef.kind ?? '', [workload.kind ?? ''])),
    ),
  ];
}

/** By kind: the objects that lead to an object, or act on it. */
const related: Readonly<Record<string, (object: never, facts: Facts) => readonly KubernetesObject[]>> = {
  Deployment: ofWorkload,
  StatefulSet: ofWorkload,
  DaemonSet: ofWorkload,
  Pod: servicesFor,
  Service: routesTo,
};

/** An object works although one of these does not, so their faults are its warnings. */
export const checkRelated = (object: KubernetesObject, { facts, follow }: Walk): TracedCause[] =>
  (own(related, object.kind ?? '')?.(object as never, facts) ?? [])
    .flatMap(follow)
    .filter((cause) => isTrouble(cause) && cause.path.length === 1)
    .map(asWarning);

const isOwnedBy = ({ metadata }: KubernetesObject, owner: KubernetesObject): boolean =>
  metadata?.ownerReferences?.some(({ uid }) => uid === owner.metadata?.uid) ?? false;

/**
 * Checks the objects that an operator has created for its custom resource. One of its Services may be without pods on
 * purpose, as that of a single database's standbys is. Otherwise the pods or the resource's conditions show the fault.
 */
const checkOwned: Check<KubernetesObject> = (owner, { facts, follow }) =>
  facts.thorough
    ? contents
        .flatMap((resource) => beside(owner, resource, facts))
        .filter((object) => isOwnedBy(object, owner))
        .flatMap(follow)
        .filter((cause) => cause.id !== 'NoEndpoints' || isFault(cause))
    : undefined;

/**
 * A custom resource's conditions usually follow from what it owns, so those causes come first. While nothing has failed
 * there and something is still on its way, the resource may be unready for a while.
 */
export const checkOwner: Check<KubernetesObject> = (owner, walk) => {
  const ofOwned = findingsOf(checkOwned(owner, walk));
  if (ofOwned.every(isMild)) return [...checkConditions(owner), ...ofOwned];
  if (!ofOwned.some(isFault)) return [...ofOwned, ...checkConditionsOfStarting(owner, walk.facts)];
  return [...ofOwned, ...checkConditions(owner).map((found) => (isFault(found) ? asWarning(found) : found))];
};

/** Counts the pods that a custom resource owns itself. */
export function ownerState(owner: KubernetesObject, facts: Facts): string {
  const all = facts.list(resources.pods, { namespace: owner.metadata?.namespace, quiet: true }) ?? [];
  const owned = all.filter((pod) => isOwnedBy(pod, owner) && !isPodTerminal(pod));
  const ready = owned.filter((pod) => isPodActive(pod) && isKnownReady(pod, facts));
  return owned.length === 0 ? '' : `${ready.length} of ${count(owned.length, 'pod')} ready`;
}
