/** The status that each object should have. */

import { isDeepStrictEqual } from 'node:util';
import {
  type BackendTlsPolicy,
  entriesOf,
  type Gateway,
  type GatewayClass,
  type GatewayRoute,
  gatewayControllerName,
  gatewayGroup,
  type ListenerSet,
  type ListenerStatus,
} from '../apimachinery/gateway-api.ts';
import { formatTime } from '../apimachinery/time.ts';
import type { Condition } from '../apimachinery/types/meta-v1.ts';
import { socketName } from '../haproxy/encoding.ts';
import { type Owner, ownerKey } from '../haproxy/routing.ts';
import { confirmedBy, conflictOf, type ServingNode } from '../haproxy/serving-nodes.ts';
import type { PolicyState } from './backend-tls.ts';
import { type Fault, isFault } from './fault.ts';
import { supportedFeatures } from './features.ts';
import { type GatewayState, type ListenerState, noParameters } from './listeners.ts';
import type { RouteState } from './routing.ts';

/** The API takes no more. */
const maxAddresses = 16;
const maxAncestors = 16;

type Wanted = Pick<Condition, 'type' | 'status' | 'reason' | 'message'>;

const trueUnless = (type: string, fault: Fault | undefined): Wanted =>
  fault === undefined ? { type, status: 'True', reason: type, message: '' } : { type, status: 'False', ...fault };

/** Conditions of others, whose types have a domain, stay. */
function conditions(
  { metadata }: Owner,
  old: readonly Condition[] | undefined,
  wanted: readonly Wanted[],
): Condition[] {
  const own = wanted.map((condition) => ({
    ...condition,
    observedGeneration: metadata?.generation ?? 0,
    lastTransitionTime:
      entriesOf(old).find(({ type, status }) => type === condition.type && status === condition.status)
        ?.lastTransitionTime ?? formatTime(new Date()),
  }));
  return [...own, ...entriesOf(old).filter(({ type }) => String(type).includes('/'))];
}

export const classStatus = (gatewayClass: GatewayClass): NonNullable<GatewayClass['status']> => ({
  conditions: conditions(gatewayClass, gatewayClass.status?.conditions, [
    trueUnless('Accepted', gatewayClass.spec?.parametersRef && noParameters),
  ]),
  supportedFeatures: supportedFeatures.map((name) => ({ name })),
});

const pending: Fault = { reason: 'Pending', message: 'no Ready node serves it yet' };

const serves = ({ report }: ServingNode, { isValid, sockets }: ListenerState): boolean =>
  isValid &&
  sockets.some((socket) =>
    socket.address ? report?.sockets?.includes(socketName(socket)) : report?.ports.gateway?.includes(socket.port),
  );

const runsGateways = ({ report }: ServingNode): boolean => report?.ports.gateway !== undefined;

/** The nodes that can judge a route. A node that can listen on none of the route's ports never gives it to HAProxy. */
function nodesJudging(state: RouteState | undefined, nodes: readonly ServingNode[]): ServingNode[] {
  const ports = (state?.attachments ?? []).flatMap(({ listeners }) =>
    [...listeners.keys()].map(({ spec }) => spec.port),
  );
  return nodes.filter((node) => runsGateways(node) && ports.some((port) => !node.report?.unavailable.includes(port)));
}

/** The nodes that serve every listener that is served or, if there is none, any. */
export function nodesServing({ listeners }: GatewayState, nodes: readonly ServingNode[]): ServingNode[] {
  const served = listeners.filter((listener) => nodes.some((node) => serves(node, listener)));
  const partial = nodes.filter((node) => served.some((listener) => serves(node, listener)));
  const complete = partial.filter((node) => served.every((listener) => serves(node, listener)));
  return complete.length > 0 ? complete : partial;
}

function listenerStatus(
  listener: ListenerState,
  nodes: readonly ServingNode[],
): { status: ListenerStatus; servedBy: ServingNode[]; fault: Fault | undefined } {
  const { owner, spec, conflict, unresolved, isValid } = listener;
  const servedBy = nodes.filter((node) => serves(node, listener));
  const isTaken =
    isValid &&
    servedBy.length === 0 &&
    confirmedBy(nodes.filter(runsGateways), ({ report }) => report?.unavailable.includes(spec.port));
  const taken = {
    reason: 'PortUnavailable',
    message: `no node can listen on port ${spec.port}: see the ${owner.kind}'s events`,
  };
  const unaccepted = listener.unaccepted ?? (isTaken ? taken : undefined);
  const invalid = { reason: 'Invalid', message: (unaccepted ?? unresolved)?.message ?? 'the Gateway is not accepted' };
  const old = entriesOf(owner.status?.listeners).find(({ name }) => name === spec.name);
  const status = {
    name: spec.name,
    supportedKinds: listener.kinds.map((kind) => ({ group: gatewayGroup, kind })),
    attachedRoutes: listener.attachedRoutes,
    conditions: conditions(owner, old?.conditions, [
      trueUnless('Accepted', unaccepted),
      {
        type: 'Conflicted',
        ...(conflict ? { status: 'True', ...conflict } : { status: 'False', reason: 'NoConflicts', message: '' }),
      },
      trueUnless('ResolvedRefs', unresolved),
      trueUnless('Programmed', servedBy.length > 0 ? undefined : isValid && !isTaken ? pending : (conflict ?? invalid)),
    ]),
  };
  return { status, servedBy, fault: unaccepted };
}

const hasValidListener = (set: ListenerSet, { listeners }: GatewayState): boolean =>
  listeners.some(({ owner, isValid }) => owner === set && isValid);

export function listenerSetStatus(
  set: ListenerSet,
  state: GatewayState,
  nodes: readonly ServingNode[],
): NonNullable<ListenerSet['status']> {
  const results = state.listeners.filter(({ owner }) => owner === set).map((one) => listenerStatus(one, nodes));
  const notValid = { reason: 'ListenersNotValid', message: 'no listener is valid' };
  const fault = state.sets.get(set) ?? (hasValidListener(set, state) ? undefined : notValid);
  const isServed = results.some(({ servedBy }) => servedBy.length > 0);
  return {
    conditions: conditions(set, set.status?.conditions, [
      trueUnless('Accepted', fault),
      trueUnless('Programmed', fault ?? (isServed ? undefined : pending)),
    ]),
    listeners: results.map(({ status }) => status),
  };
}

const insecure: Wanted = {
  type: 'InsecureFrontendValidationMode',
  status: 'True',
  reason: 'ConfigurationChanged',
  message: 'clients without a valid certificate are let in',
};

export function gatewayStatus(state: GatewayState, nodes: readonly ServingNode[]): NonNullable<Gateway['status']> {
  const { gateway, unaccepted, listeners, own, clientCertificate, sets } = state;
  const results = listeners.filter(({ owner }) => owner === gateway).map((one) => listenerStatus(one, nodes));
  const faults = results.flatMap(({ status, fault }) => (fault ? `${status.name}: ${fault.message}` : []));
  const notValid = { reason: 'ListenersNotValid', message: faults.join('; ') || 'it has no listeners' };
  const fault = unaccepted ?? (faults.length === results.length ? notValid : undefined);
  const invalid = { reason: 'Invalid', message: fault?.message ?? 'no listener is valid' };
  const serving = nodesServing(state, nodes);
  const attachedListenerSets = [...sets.keys()].filter((set) => hasValidListener(set, state)).length;
  return {
    // An older CRD would drop the field, and the status would be written again and again.
    ...((sets.size > 0 || gateway.status?.attachedListenerSets) && { attachedListenerSets }),
    addresses: (own?.assigned ?? serving.flatMap(({ addresses }) => addresses))
      .slice(0, maxAddresses)
      .map((value) => ({ type: 'IPAddress', value })),
    conditions: conditions(gateway, gateway.status?.conditions, [
      { ...trueUnless('Accepted', fault), ...(!fault && faults.length > 0 && notValid) },
      trueUnless(
        'Programmed',
        serving.length > 0
          ? undefined
          : !fault && listeners.some(({ isValid }) => isValid)
            ? (own?.fault ?? pending)
            : invalid,
      ),
      ...(clientCertificate
        ? [trueUnless('ResolvedRefs', isFault(clientCertificate) ? clientCertificate : undefined)]
        : []),
      ...(listeners.some(({ clientAuth }) => clientAuth?.mode === 'unverified') ? [insecure] : []),
    ]),
    listeners: results.map(({ status }) => status),
  };
}

/** `state` is undefined for a route that names none of our Gateways. The parents of other controllers stay. */
export function routeStatus(
  route: GatewayRoute,
  state: RouteState | undefined,
  nodes: readonly ServingNode[],
): NonNullable<GatewayRoute['status']> {
  const old = entriesOf(route.status?.parents);
  const judges = nodesJudging(state, nodes);
  const isRejected = confirmedBy(judges, ({ report }) => report?.rejected.includes(ownerKey(route)));
  const conflict = confirmedBy(judges, (node) => conflictOf(node, ownerKey(route)));
  const lost = conflict && { reason: 'PathConflict', message: conflict.message };
  const own = (state?.attachments ?? []).map(({ parentRef: written, fault, gateway }) => {
    const { invalid, hasValidRule, unresolved } = state!.rules;
    const parentRef = { group: gatewayGroup, kind: 'Gateway', ...written };
    const before = old.find(
      (one) => one.controllerName === gatewayControllerName && isDeepStrictEqual(one.parentRef, parentRef),
    );
    const unsupported = (message: string): Fault => ({ reason: 'UnsupportedValue', message });
    const unaccepted =
      fault ??
      (gateway.unaccepted && { reason: 'NoMatchingParent', message: 'the Gateway is not accepted' }) ??
      (hasValidRule ? undefined : unsupported(invalid.join('; '))) ??
      (conflict?.isTotal ? lost : undefined) ??
      (isRejected ? unsupported("HAProxy refuses it: see the route's events") : undefined);
    const dropped = [...invalid, ...(lost ? [lost.message] : [])];
    const partly = {
      type: 'PartiallyInvalid',
      status: 'True',
      reason: lost?.reason ?? 'UnsupportedValue',
      message: `Dropped Rule: ${dropped.join('; ')}`,
    };
    return {
      parentRef,
      controllerName: gatewayControllerName,
      conditions: conditions(route, before?.conditions, [
        trueUnless('Accepted', unaccepted),
        trueUnless('ResolvedRefs', unresolved),
        ...(!unaccepted && dropped.length > 0 ? [partly] : []),
      ]),
    };
  });
  return { parents: replaceOurs(old, own) };
}

export const isOurs = ({ controllerName }: { readonly controllerName: string }): boolean =>
  controllerName === gatewayControllerName;

/** In place, or two controllers that each put their own last would never stop writing. */
function replaceOurs<T extends { readonly controllerName: string }>(old: readonly T[], own: readonly T[]): T[] {
  const rest = [...own];
  return [...old.flatMap((entry) => (isOurs(entry) ? rest.splice(0, 1) : [entry])), ...rest];
}

/** `state` is undefined for a policy whose targets none of our Gateways leads to. */
export function policyStatus(
  policy: BackendTlsPolicy,
  state: PolicyState | undefined,
): NonNullable<BackendTlsPolicy['status']> {
  const old = entriesOf(policy.status?.ancestors);
  const own = [...(state?.ancestors ?? [])].map(({ metadata: { namespace = '', name = '' } }) => {
    const ancestorRef = { group: gatewayGroup, kind: 'Gateway', namespace, name };
    const before = old.find((one) => isOurs(one) && isDeepStrictEqual(one.ancestorRef, ancestorRef));
    const wanted = [trueUnless('Accepted', state?.unaccepted), trueUnless('ResolvedRefs', state?.unresolved)];
    return {
      ancestorRef,
      controllerName: gatewayControllerName,
      conditions: conditions(policy, before?.conditions, wanted),
    };
  });
  return { ancestors: replaceOurs(old, own).slice(0, maxAncestors) };
}
