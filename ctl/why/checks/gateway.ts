import { isIP } from 'node:net';
import {
  type BackendTlsPolicy,
  certificateRefsOf,
  entriesOf,
  type Gateway,
  type GatewayRoute,
  gatewayControllerName,
  gatewayGroup,
  type ListenerSet,
  type ParentReference,
  type Reference,
} from '../../../daemon/apimachinery/gateway-api.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import { socketName } from '../../../daemon/haproxy/encoding.ts';
import type { ServingNode } from '../../../daemon/haproxy/serving-nodes.ts';
import { type Cause, isFault, isMild, rated } from '../explanation.ts';
import { customResource, type Facts } from '../facts.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { allOf, type Check, findingsOf, ifSound, type Walk } from '../walk.ts';
import { editCommand } from '../words.ts';
import { checkIssuance } from './acme.ts';
import { checkConditions, failing } from './conditions.ts';
import { checkVisit, proxyFor, skipRequests, type Visit } from './route-client.ts';
import { checkBackend } from './service.ts';

type GatewayClass = KubernetesObject & { spec?: { controllerName?: string } };

const apiVersion = `${gatewayGroup}/v1`;
const gateways = customResource<Gateway>(apiVersion, 'Gateway', 'gateways');
const listenerSets = customResource<ListenerSet>(apiVersion, 'ListenerSet', 'listenersets');
export const gatewayClasses = customResource<GatewayClass>(apiVersion, 'GatewayClass', 'gatewayclasses', false);
export const httproutes = customResource<GatewayRoute>(apiVersion, 'HTTPRoute', 'httproutes');

const backends: Check<GatewayRoute> = (route, walk) =>
  entriesOf(route.spec?.rules).flatMap((rule, index) =>
    entriesOf(rule.backendRefs)
      .filter(({ group, kind = 'Service', weight }) => !group && kind === 'Service' && weight !== 0)
      .flatMap(({ namespace = route.metadata.namespace, name = '', port }) =>
        checkBackend(route, { namespace, name, port, usedFor: `rule ${index + 1}` }, walk),
      ),
  );

function checkParent(
  child: GatewayRoute | ListenerSet,
  reference: Reference,
  isSeen: boolean,
  { facts, follow }: Walk,
): Cause[] {
  const { kind = 'Gateway', namespace = child.metadata.namespace, name = '' } = reference;
  const resource: Resource | undefined = [gateways, listenerSets].find((one) => one.kind === kind);
  if (resource === undefined) return [];
  const parent = facts.get(resource, namespace, name);
  if (parent === null) {
    const summary = `its ${kind} ${namespace}/${name} does not exist${didYouMean(name, namesOf(facts, resource, namespace))}`;
    const next = `correct ${child.kind === 'ListenerSet' ? 'parentRef' : 'parentRefs'}, or create the ${kind}`;
    return [{ ...rated('MissingGateway'), missing: { kind, name }, summary, next, command: editCommand(child) }];
  }
  const unseen = { ...rated('Condition/pending'), summary: `${kind} ${name} has not accepted it yet` };
  return [...(parent ? follow(parent) : []), ...(isSeen ? [] : [unseen])];
}

const parents: Check<GatewayRoute> = (route, walk) =>
  entriesOf(route.spec?.parentRefs).flatMap((reference) => {
    const isSeen = entriesOf(route.status?.parents).some(({ parentRef }) => parentRef?.name === reference.name);
    return checkParent(route, reference, isSeen, walk);
  });

const checkRouteState: Check<GatewayRoute> = (route, walk) => {
  const found = findingsOf(allOf(parents, backends)(route, walk));
  const namesBackend = found.some((finding) => isFault(finding) && finding.id.startsWith('MissingService'));
  const reported = entriesOf(route.status?.parents).flatMap(({ parentRef, conditions }) => {
    const others = entriesOf(conditions).filter(({ reason }) => !namesBackend || reason !== 'BackendNotFound');
    return failing(route, others, `at ${parentRef?.kind ?? 'Gateway'} ${parentRef?.name}, `);
  });
  return [...reported.map((one): Cause => ({ ...one, id: 'RouteRejected' })), ...found];
};

/** The first match of each rule that a plain GET meets. */
const pathsOf = ({ metadata, spec }: GatewayRoute): Pick<Visit, 'path' | 'backend'>[] =>
  entriesOf(spec?.rules).flatMap(({ matches, backendRefs }) => {
    const match = entriesOf(matches?.length ? matches : [{}]).find(
      ({ path, headers, queryParams, method = 'GET' }) =>
        path?.type !== 'RegularExpression' && !headers?.length && !queryParams?.length && method === 'GET',
    );
    const [{ namespace = metadata.namespace, name, port } = {}] = entriesOf(backendRefs);
    const path = match?.path?.value ?? '/';
    return match ? { path, backend: name ? { namespace, name, port, usedFor: path } : undefined } : [];
  });

/** Where a route is served by one of its parents: at the first listener that takes it. */
function entryOf(route: GatewayRoute, parent: ParentReference, facts: Facts): Omit<Visit, 'path'> | undefined {
  const { kind = 'Gateway', namespace = route.metadata.namespace, name = '', sectionName, port } = parent;
  const gateway = kind === 'Gateway' ? facts.get(gateways, namespace, name) : undefined;
  const addresses = entriesOf(gateway?.status?.addresses).map(({ value }) => value);
  const host = route.spec?.hostnames?.[0];
  const listener = entriesOf(gateway?.spec?.listeners).find(
    (one) =>
      /^HTTPS?$/.test(one.protocol) &&
      (sectionName ?? one.name) === one.name &&
      (port ?? one.port) === one.port &&
      (!host ||
        !one.hostname ||
        host === one.hostname ||
        (one.hostname.startsWith('*') && host.endsWith(one.hostname.slice(1)))),
  );
  if (listener === undefined || addresses.length === 0) return undefined;
  return { addresses, port: listener.port, tls: listener.protocol === 'HTTPS', host: host ?? listener.hostname };
}

const asClient: Check<GatewayRoute> = (route, { facts }) => {
  if (!facts.isActive) return undefined;
  const visits = entriesOf(route.status?.parents)
    .filter(({ controllerName }) => route.kind === 'HTTPRoute' && controllerName === gatewayControllerName)
    .flatMap(({ parentRef }) => entryOf(route, parentRef, facts) ?? [])
    .flatMap((entry) => pathsOf(route).map((path) => ({ ...entry, ...path })));
  if (visits.length === 0) return skipRequests(route, "no plain GET at a Gateway of Balsa's matches it", facts);
  return visits.flatMap((visit) => {
    const [port, address = ''] = [visit.port, visit.addresses[0]];
    const serves = ({ addresses, report }: ServingNode) =>
      addresses.includes(address)
        ? report?.ports.gateway?.includes(port)
        : isIP(address) && report?.sockets?.includes(socketName({ address, port }));
    return proxyFor(route, serves, facts) ? checkVisit(route, visit, facts) : [];
  });
};

export const checkRoute = ifSound(checkRouteState, asClient);

export const checkGateway: Check<Gateway> = (gateway, { facts }) => {
  const name = gateway.spec?.gatewayClassName ?? '';
  if (facts.get(gatewayClasses, undefined, name) === null)
    return {
      ...rated('MissingGateway'),
      missing: { kind: 'GatewayClass', name },
      summary: `nothing serves it: GatewayClass ${name} does not exist${didYouMean(name, namesOf(facts, gatewayClasses))}`,
      next: 'name a class that exists',
      command: editCommand(gateway),
    };
  const references = entriesOf(gateway.spec?.listeners).flatMap(certificateRefsOf);
  const issuance = (references.length > 0 ? references : [{}]).flatMap(
    (to) => checkIssuance(gateway, to.name ?? '', facts, to.namespace) ?? [],
  );
  const awaitsSecret = !issuance.every(isMild);
  // Without an address, every listener is pending.
  const ofAddress = failing(
    gateway,
    entriesOf(gateway.status?.conditions).filter(({ reason }) => /^AddressNot/.test(reason)),
  );
  return ofAddress.length > 0 ? ofAddress : [...issuance, ...checkListeners(gateway, awaitsSecret)];
};

function checkListeners(owner: Gateway | ListenerSet, awaitsSecret = false): Cause[] {
  const ofListeners = entriesOf(owner.status?.listeners)
    .filter(
      ({ conditions }) =>
        !awaitsSecret || !entriesOf(conditions).some(({ reason }) => reason === 'InvalidCertificateRef'),
    )
    .flatMap(({ name, conditions }) =>
      // A listener's first failing condition is the reason for the others.
      failing(owner, conditions, `at listener ${name}, `).slice(0, 1),
    );
  return ofListeners.length > 0 || awaitsSecret ? ofListeners : checkConditions(owner);
}

export const checkListenerSet: Check<ListenerSet> = (set, walk) => [
  ...checkParent(set, set.spec?.parentRef ?? {}, set.status !== undefined, walk),
  ...checkListeners(set),
];

export const checkBackendTlsPolicy: Check<BackendTlsPolicy> = (policy) => {
  const ancestors = entriesOf(policy.status?.ancestors);
  if (ancestors.length === 0)
    return { ...rated('Condition/pending'), summary: 'no Gateway has a route to its targets yet' };
  return ancestors.flatMap(({ ancestorRef, conditions }) =>
    failing(policy, conditions, `at Gateway ${ancestorRef?.name}, `).slice(0, 1),
  );
};
