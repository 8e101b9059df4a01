/** A Service's selector, against the workloads beside it. */

import { operatorOf } from '../../../daemon/apimachinery/balsa/operators.ts';
import { isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import { matchLabels } from '../../../daemon/apimachinery/label-selector.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../../daemon/apimachinery/types/discovery-v1.ts';
import { endpoints, endpointslices, pods, services } from '../../../daemon/apimachinery/types/resources.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Cause, isFault, isTrouble, rated, type Step } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { nearestLabels } from '../near-miss.ts';
import { commandLikePatch, patchCommand } from '../remedies.ts';
import type { Found, Walk } from '../walk.ts';
import { commandFor, editCommand, labelText, shortName, some } from '../words.ts';
import { operatorName, type Workload, workloadsIn } from './pod-owner.ts';

type Labels = Readonly<Record<string, string>>;

export const hasSelector = ({ spec }: Service): boolean =>
  spec.type !== 'ExternalName' && Object.keys(spec.selector ?? {}).length > 0;

export const selectedPods = ({ metadata, spec }: Service, facts: Facts): readonly Pod[] | undefined =>
  facts.list(pods, { namespace: metadata.namespace, labels: matchLabels(spec.selector) });

export const slicesOf = (
  { metadata: { namespace, name = '' } }: Service,
  facts: Facts,
): readonly EndpointSlice[] | undefined =>
  facts.list(endpointslices, { namespace, labels: matchLabels({ 'kubernetes.io/service-name': name }) });

const podLabelsOf = (object: Workload | Pod): Labels =>
  (object.kind === 'Pod' ? object.metadata : (object as Workload).spec?.template?.metadata)?.labels ?? {};

export const selects = (service: Service, object: Workload | Pod): boolean =>
  hasSelector(service) && matchLabels(service.spec.selector).matches(podLabelsOf(object));

const stem = ({ metadata }: KubernetesObject): string =>
  (metadata?.name ?? '').replace(/-(svc|service|headless|hl|deploy|deployment|app)$/, '');

const isNamedAfter = (service: Service, workload: Workload): boolean => stem(service) === stem(workload);

/** A user would take the Service for this workload's: by its name, or else by the Service's own labels. */
export function isMeantFor(service: Service, workload: Workload): boolean {
  const labels = Object.entries(service.metadata.labels ?? {});
  const ofWorkload = Object.entries(workload.spec?.selector?.matchLabels ?? {});
  return (
    isNamedAfter(service, workload) ||
    (ofWorkload.length > 0 &&
      ofWorkload.every(([key, value]) => labels.some((one) => one[0] === key && one[1] === value)))
  );
}

const otherServices = ({ metadata }: Service, facts: Facts): Service[] | undefined =>
  facts
    .list(services, { namespace: metadata.namespace, quiet: true })
    ?.filter((one) => one.metadata.name !== metadata.name);

/** Sending this Service's clients to the workload might hand them another application. Also true if that cannot be told. */
export function isAnothers(workload: Workload, service: Service, facts: Facts): boolean {
  const isKin = `${stem(service)}-`.startsWith(`${stem(workload)}-`) || stem(workload).startsWith(`${stem(service)}-`);
  if (isMeantFor(service, workload) || isKin) return false;
  return otherServices(service, facts)?.some((one) => selects(one, workload)) ?? true;
}

const setSelector = (service: Service, labels: Labels): Step => ({
  next: 'if you meant those pods, correct the selector',
  command: patchCommand(service, [{ op: 'replace', path: '/spec/selector', value: labels }]),
});

/** The labels that select a workload's pods and no others. */
const selectorFor = (workload: Workload): Labels => workload.spec?.selector?.matchLabels ?? podLabelsOf(workload);

const describe = (object: Workload, labels: Labels): string =>
  `${object.kind === 'Pod' ? '' : 'the pods of '}${shortName(object)}, with ${labelText(labels) || 'no labels'}`;

/** The selector is for this candidate, beyond doubt: a different value is a slip of the finger, not another component. */
function isOnlyReading(
  service: Service,
  meant: Workload,
  labels: Labels,
  all: readonly Workload[],
  facts: Facts,
): boolean {
  const selector = service.spec.selector ?? {};
  const isSlip = Object.entries(labels).every(
    ([key, value]) => [undefined, value].includes(own(selector, key)) || typoOf(selector[key]!, [value]),
  );
  const matching = all.filter((one) => matchLabels(labels).matches(podLabelsOf(one)));
  // A label that no pod has now may be set on one at times, as that of a database's leader is.
  const dropsLabel = Object.keys(labels).length < Object.keys(selector).length;
  return (
    !dropsLabel &&
    matching.length === 1 &&
    (isMeantFor(service, meant) || (isSlip && !isAnothers(meant, service, facts)))
  );
}

function matchesNothing(service: Service, workloads: readonly Workload[], facts: Facts): Cause {
  const { namespace, name = '' } = service.metadata;
  const selector = service.spec.selector ?? {};
  const found = {
    ...rated('SelectorMatchesNothing'),
    summary: `its selector ${labelText(selector)} matches no pod`,
  } as const;
  const others = (facts.thorough ? (facts.list(pods, { namespace }) ?? []) : []).filter(
    (pod) => isPodActive(pod) && !workloads.some((one) => matchLabels(selectorFor(one)).matches(pod.metadata.labels)),
  );
  const all: Workload[] = [
    ...workloads,
    ...new Map(others.map((pod) => [controllerOf(pod)?.uid ?? pod.metadata.uid, pod as Workload])).values(),
  ];
  const meant = workloads.filter((one) => isMeantFor(service, one));
  const near = nearestLabels(
    selector,
    (meant.length === 1 ? meant : all).map((one) => [one, podLabelsOf(one)] as const),
    name,
  );
  const noWorkload = `no Deployment, StatefulSet or DaemonSet has such pods, and none is named ${name}`;
  const closest = near ?? (meant.length === 1 ? { object: meant[0]!, labels: selectorFor(meant[0]!) } : undefined);
  const isClear = closest !== undefined && isOnlyReading(service, closest.object, closest.labels, all, facts);
  if (closest && (isClear || !isAnothers(closest.object, service, facts))) {
    const lacking = Object.keys(selector).filter((key) => own(podLabelsOf(closest.object), key) === undefined);
    return {
      ...found,
      evidence: [
        `closest: ${describe(closest.object, closest.labels)}`,
        ...(lacking.length > 0 ? [`their labels lack ${some(lacking)}`] : []),
        ...(isClear || meant.length === 1 ? [] : [noWorkload]),
      ],
      ...(isClear
        ? setSelector(service, closest.labels)
        : { next: "correct the selector, or the pods' labels", command: editCommand(service) }),
    };
  }
  const elsewhere = facts.thorough ? facts.list(pods, { labels: matchLabels(selector), quiet: true }) : undefined;
  const places = some(elsewhere?.map(({ metadata }) => metadata.namespace) ?? []);
  const free = all.filter((one) => !isAnothers(one, service, facts));
  return {
    ...found,
    evidence: [
      noWorkload,
      ...free.slice(0, 3).map((one) => `a candidate: ${describe(one, selectorFor(one))}`),
      ...(places ? [`such pods run in namespace ${places}, but a Service selects only in its own`] : []),
    ],
    next: places
      ? 'create the Service beside its pods, or its workload in this namespace'
      : 'create its workload, or set spec.selector to labels that its pods have',
    command: commandFor(service, 'balsactl get pods --show-labels'),
  };
}

/** The selector matches no running pod. It may be right, and the pods' workload may be the cause. */
export function checkWithoutPods(service: Service, matching: readonly Pod[], walk: Walk): Found {
  const workloads = workloadsIn(service.metadata.namespace, walk.facts);
  const meant = workloads.filter((workload) => selects(service, workload));
  if (meant.length > 0)
    return meant.flatMap((workload): readonly Cause[] => {
      if (workload.spec?.replicas !== 0) return walk.follow(workload);
      const line = commandFor(workload, 'balsactl scale', shortName(workload), '--replicas', '1');
      const summary = `it has no endpoints, because ${shortName(workload)} is scaled to zero`;
      // No command chooses between several workloads, such as a blue and a green one.
      const command = meant.length === 1 ? commandLikePatch(workload, line, { spec: { replicas: 1 } }) : undefined;
      return [{ ...rated('ScaledToZero'), summary, next: 'to serve again, raise its replicas', command }];
    });
  // An operator labels its pods by their roles. With another selector, a primary's clients could reach a standby.
  const operator = operatorOf(service);
  if (operator !== undefined)
    return {
      ...rated('NoEndpoints/mayBeMeant'),
      summary: `no running pod of ${operatorName(operator)} has the labels ${labelText(service.spec.selector)}`,
      next: 'its operator sets the selector and the labels, so change neither; unless this is intended, see why',
      command: commandFor(service, 'balsactl why', operatorName(operator)),
    };
  if (matching.length === 0) return matchesNothing(service, workloads, walk.facts);
  return {
    ...rated('NoEndpoints/mayBeMeant'),
    summary: 'all pods that it selects have ended or are being deleted',
    next: 'create the pods again, or run them in a Deployment',
  };
}

const declaresTargets = ({ spec }: Service, workload: Workload): boolean => {
  const declared = workload.spec?.template?.spec?.containers.flatMap(({ ports = [] }) => ports) ?? [];
  return (spec.ports ?? []).every(({ port, targetPort = port }) =>
    declared.some((one) => [one.name, one.containerPort].includes(targetPort)),
  );
};

/** The selector matches pods, but those of another application, or those too. `ofPorts`: the findings about its target ports. */
export function checkSelected(service: Service, ofPorts: readonly Cause[], { facts }: Walk): Cause | undefined {
  const all = workloadsIn(service.metadata.namespace, facts, { quiet: true }).filter(
    ({ spec }) => spec?.replicas !== 0,
  );
  const selected = all.filter((workload) => selects(service, workload));
  const portFails = ofPorts.some(isTrouble);
  const foreign = selected.filter(
    (workload) => !isMeantFor(service, workload) && (portFails || isAnothers(workload, service, facts)),
  );
  if (foreign.length === 0) return undefined;
  const isUnserved = (workload: Workload): boolean =>
    otherServices(service, facts)?.some((one) => selects(one, workload)) === false;
  const named = all.filter((workload) => isMeantFor(service, workload));
  const byPort = portFails
    ? all.filter((one) => declaresTargets(service, one) && (selected.includes(one) || isUnserved(one)))
    : [];
  const meant = named.length > 0 ? named : byPort;
  const strangers = foreign.filter((workload) => !meant.includes(workload));
  if (meant.length === 0 || strangers.length === 0) return undefined;
  const isTooWide = meant.some((workload) => selected.includes(workload));
  // A pod without a port of that name is no endpoint.
  const takesTraffic = (workload: Workload): boolean =>
    service.spec.ports?.some(
      (port) =>
        typeof port.targetPort !== 'string' || declaresTargets({ ...service, spec: { ports: [port] } }, workload),
    ) ?? true;
  if (isTooWide && !strangers.some(takesTraffic)) return undefined;
  const keepsLabels =
    named.length === 1 && Object.keys(selectorFor(named[0]!)).length >= Object.keys(service.spec.selector ?? {}).length;
  const isClear = keepsLabels && portFails && declaresTargets(service, named[0]!);
  // A wide selector whose pods all answer may be meant, as for a canary.
  const isSure = isClear || ofPorts.some(isFault) || (!portFails && !isTooWide);
  return {
    ...rated(isSure ? 'SelectorMismatch' : 'SelectorMismatch/mayBeMeant'),
    summary: `its selector ${labelText(service.spec.selector)} ${isTooWide ? 'also ' : ''}matches the pods of ${some(strangers.map(shortName))}${isTooWide ? '' : `, not those of ${some(meant.map(shortName))}`}`,
    evidence: [
      ...meant.slice(0, 3).map((one) => `a candidate: ${describe(one, selectorFor(one))}`),
      ...ofPorts.map(({ summary, evidence = [] }) => [summary, ...evidence.slice(0, 1)].join(': ')),
    ],
    ...(isClear
      ? setSelector(service, selectorFor(named[0]!))
      : { next: 'unless that is intended, correct spec.selector', command: editCommand(service) }),
  };
}

/** The controllers label the endpoints that they have made from a selector, and leave them when it is removed. */
function hasEndpointsOfProgram(service: Service, facts: Facts): boolean {
  const { namespace, name = '' } = service.metadata;
  const written = facts.get(endpoints, namespace, name, { quiet: true });
  if (written && written.metadata.labels?.['endpoints.kubernetes.io/managed-by'] !== 'endpoint-controller') return true;

  const managers = slicesOf(service, facts)?.flatMap(
    ({ metadata }) => metadata.labels?.['endpointslice.kubernetes.io/managed-by'] ?? [],
  );
  return managers?.some((manager) => manager !== 'endpointslice-controller.k8s.io') ?? false;
}

/** A Service without a selector beside a workload of its name has most likely lost it. */
export function checkWithoutSelector(service: Service, { facts }: Walk): Cause | undefined {
  const workloads = workloadsIn(service.metadata.namespace, facts, { quiet: true });
  // Patroni has a Service without ports or addresses, only so that the Endpoints with its settings are not deleted.
  if (!service.spec.ports?.length && !workloads.some((one) => isNamedAfter(service, one))) return undefined;

  const meant = workloads.find((one) => isMeantFor(service, one));
  const found = {
    summary: 'it has no selector, and no EndpointSlice gives it a ready address',
  } as const;
  // With a selector, the clients of a database's primary could reach a standby.
  if (operatorOf(service) !== undefined || hasEndpointsOfProgram(service, facts)) {
    const next =
      'a program or a person sets its endpoints, so add no selector; see why none is set, as when a database has no leader';
    return { ...found, ...rated('NoEndpoints/mayBeMeant'), next };
  }
  if (meant === undefined)
    return { ...found, ...rated('NoEndpoints/mayBeMeant'), next: 'add a selector, or create an EndpointSlice for it' };
  const evidence = [`a candidate: ${describe(meant, selectorFor(meant))}`];
  return { ...found, ...rated('NoEndpoints'), evidence, next: 'add spec.selector', command: editCommand(service) };
}
