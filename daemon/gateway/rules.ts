/** From the rules of a route to what HAProxy matches and does. */
import {
  type BackendReference,
  entriesOf,
  type GatewayListener,
  type GatewayRoute,
  mayRefer,
  type RouteRule,
  terminatesTls,
} from '../apimachinery/gateway-api.ts';
import { integer } from '../haproxy/encoding.ts';
import { type Action, InvalidValue, type Route, type Upstream } from '../haproxy/routing.ts';
import { portOf, serviceUpstream } from '../haproxy/upstreams.ts';
import { errorMessage } from '../lib/errors.ts';
import type { BackendTlsPolicies, PolicyState } from './backend-tls.ts';
import type { Resolver } from './certificates.ts';
import { type Fault, isFault } from './fault.ts';
import { filtersOf, grpcTimeouts, timeoutOf } from './filters.ts';
import { type Match, matchOf } from './matches.ts';

export interface Rules {
  readonly entries: readonly (Match & { readonly action: Action })[];
  /** The first reference that leads nowhere. */
  readonly unresolved: Fault | undefined;
  /** Why rules are dropped. */
  readonly invalid: readonly string[];
  readonly hasValidRule: boolean;
  /** The policies that target the rule's backends. */
  readonly policies: readonly PolicyState[];
}

export interface RuleContext extends Resolver {
  readonly policies: BackendTlsPolicies;
}

/** Returns undefined for a backend whose BackendTLSPolicy is invalid, which that policy's status tells. */
function upstreamOf(
  backend: BackendReference,
  route: GatewayRoute,
  { grants, references }: Resolver,
  policyOf: (serviceKey: string, portName?: string) => PolicyState | undefined,
): Upstream | Fault | undefined {
  const from = { kind: route.kind ?? '', namespace: route.metadata.namespace };
  const { group, kind = 'Service', namespace = from.namespace, name } = backend;
  const key = `${namespace}/${name}`;
  if (group || kind !== 'Service') return { reason: 'InvalidKind', message: `backend ${key} is not a Service` };
  if (!mayRefer(from, { kind, namespace, name }, grants))
    return { reason: 'RefNotPermitted', message: `no ReferenceGrant allows the reference to service ${key}` };
  const notFound = (what: string): Fault => ({ reason: 'BackendNotFound', message: `service ${key} ${what}` });
  const service = references.service(key);
  if (service === undefined) return notFound('does not exist');
  // An ExternalName could name a Service of another namespace without a grant.
  if (service.spec.type === 'ExternalName') return notFound('is of type ExternalName, which routes do not follow');
  const port = portOf(service, backend.port ?? 0);
  if (port === undefined) return notFound(`has no TCP port ${backend.port}`);
  const upstream = serviceUpstream(service, port, references);
  const policy = policyOf(key, port.name);
  if (policy && route.kind === 'TLSRoute')
    return {
      reason: 'UnsupportedProtocol',
      message: `service ${key} has a BackendTLSPolicy: use a Passthrough listener`,
    };
  if (policy && !policy.tls) return undefined;
  const isHttp2 = route.kind === 'GRPCRoute' || upstream.protocol.startsWith('h2');
  if (!policy && upstream.protocol !== 'https' && upstream.protocol !== 'h2')
    return { ...upstream, protocol: isHttp2 ? 'h2c' : 'http' };
  return { ...upstream, protocol: isHttp2 ? 'h2' : 'https', ...(policy?.tls && { tls: policy.tls }) };
}

export const streamOf = (listener: GatewayListener): Route['stream'] =>
  listener.protocol.startsWith('HTTP') ? undefined : terminatesTls(listener) ? 'terminate' : 'passthrough';

/** Redirects and streams depend on the `listener`. */
export function rulesOf(route: GatewayRoute, listener: GatewayListener, context: RuleContext): Rules {
  const isGrpc = route.kind === 'GRPCRoute';
  // A gRPC client reads 503 as UNAVAILABLE.
  const failure = isGrpc ? 503 : 500;
  const entries: Rules['entries'][number][] = [];
  const invalid: string[] = [];
  let unresolved: Fault | undefined;
  const policies: PolicyState[] = [];
  const policyOf = (serviceKey: string, portName?: string): PolicyState | undefined => {
    const found = streamOf(listener) === 'passthrough' ? [] : context.policies.of(serviceKey, portName);
    policies.push(...found);
    return found[0];
  };

  const entriesOfRule = (rule: RouteRule, matches: readonly Match[]): Rules['entries'] => {
    const { filters = [], backendRefs = [] } = rule;
    const backends = backendRefs
      .map((backend) => {
        const found = upstreamOf(backend, route, context, policyOf);
        if (isFault(found)) unresolved ??= found;
        return {
          to: isFault(found) ? failure : (found ?? failure),
          weight: integer(backend.weight ?? 1, 0, 1_000_000),
          filters: backend.filters ?? [],
        };
      })
      .filter(({ weight }) => weight > 0);
    const extension = [...filters, ...backends.flatMap((backend) => backend.filters)].find(
      ({ type }) => type === 'ExtensionRef',
    );
    if (extension)
      unresolved ??= {
        reason: 'InvalidKind',
        message: `filters of kind ${extension.extensionRef?.kind} are not supported`,
      };
    for (const field of ['retry', 'sessionPersistence'] as const)
      if (rule[field]) throw new InvalidValue(`${field} is not supported`);
    if (backends.length === 0) backends.push({ to: failure, weight: 1, filters: [] });
    return matches.flatMap((match) =>
      backends.map(({ to, weight, filters: own }, index) => {
        // Each backend takes its share of what the ones before it have left.
        const total = backends.slice(index).reduce((sum, backend) => sum + backend.weight, 0);
        const chance = weight === total ? [] : [{ type: 'chance', weight, total } as const];
        const applied = filtersOf([...filters, ...own], match.path, listener);
        const action = { ...applied, ...(isGrpc ? grpcTimeouts : timeoutOf(rule)), to: applied.redirect?.status ?? to };
        return { ...match, conditions: [...match.conditions, ...chance], action };
      }),
    );
  };

  // Without rules, an HTTPRoute has one that matches everything and has no backend.
  const rules = route.spec?.rules === undefined && !isGrpc ? [{}] : entriesOf(route.spec?.rules);
  for (const [index, rule] of rules.entries()) {
    let matches: Match[] = [];
    try {
      matches = (rule.matches?.length ? rule.matches : [{}]).map((match) => matchOf(match, isGrpc));
      entries.push(...entriesOfRule(rule, matches));
    } catch (error) {
      // Also a TypeError: a CRD without a schema lets any value in.
      invalid.push(`rule ${index}: ${errorMessage(error).slice(0, 400)}`);
      // A filter may guard access, so its requests do not go on to another rule.
      entries.push(...matches.map((match) => ({ ...match, action: { to: failure } })));
    }
  }
  return { entries, policies, unresolved, invalid, hasValidRule: invalid.length < rules.length || rules.length === 0 };
}
