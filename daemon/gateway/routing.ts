import type { GatewayRoute } from '../apimachinery/gateway-api.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { References } from '../haproxy/referenced-objects.ts';
import { anyHost, byAge, type Certificate, type Problem, type Route, type Routing } from '../haproxy/routing.ts';
import { type Attachment, attachmentsOf } from './attachment.ts';
import type { GatewaySnapshot } from './gateway-objects.ts';
import { covers, type GatewayState, gatewayStates, type ListenerState } from './listeners.ts';
import { type Rules, rulesOf } from './rules.ts';

export interface RouteState {
  readonly attachments: readonly Attachment[];
  readonly rules: Rules;
}

/** What nodes serve, and what the leader writes statuses from. */
export interface GatewayRouting extends Routing {
  readonly gateways: readonly GatewayState[];
  /** Of the routes that name one of our Gateways. */
  readonly routeStates: ReadonlyMap<GatewayRoute, RouteState>;
}

/** A request belongs to the most specific listener of a Gateway, also if that has no route for it. */
const isOfAnother = (host: string, listener: ListenerState, { listeners }: GatewayState): boolean =>
  listeners.some(
    (other) =>
      other.unaccepted === undefined &&
      other.spec.port === listener.spec.port &&
      other.host !== listener.host &&
      covers(listener.host, other.host) &&
      covers(other.host, host),
  );

/** TLS wildcards stand for one label, so a listener's wildcard is joined by the certificate's own names below it. */
const certificatesOf = ({ gateway: owner, spec: { port }, host, certificates }: ListenerState): Certificate[] =>
  certificates.map(({ pem, names }) => ({
    owner,
    port,
    pem,
    names: [host, ...names.filter((name) => covers(host, name))],
  }));

export function gatewayRouting(snapshot: GatewaySnapshot, references: References): GatewayRouting {
  const gateways = gatewayStates(snapshot, references);
  const byKey = new Map(gateways.map((state) => [keyOf(state.gateway), state]));
  const context = { grants: snapshot.grants, references };
  const routeStates = new Map<GatewayRoute, RouteState>();
  const routes: (Route & { readonly precedence: number })[] = [];
  const problems: Problem[] = [];
  for (const owner of gateways.length === 0 ? [] : [...snapshot.routes].sort(byAge)) {
    const attachments = attachmentsOf(owner, byKey, snapshot);
    if (attachments.length === 0) continue;
    const attached = new Map(
      attachments.flatMap(({ gateway, listeners }) =>
        [...listeners].map(([listener, hosts]) => [listener, { gateway, hosts }] as const),
      ),
    );
    const sites = new Set<string>();
    let rules: Rules | undefined;
    for (const [listener, { gateway, hosts }] of attached) {
      const { port } = listener.spec;
      if (rules === undefined || rules.entries.some(({ action }) => action.redirect))
        rules = rulesOf(owner, listener.isValid ? listener.spec : anyPort, context);
      if (rules.hasValidRule) listener.attachedRoutes++;
      for (const host of listener.isValid ? hosts : []) {
        // Two Gateways may have the same listener. A route of both would get its chance twice.
        if (isOfAnother(host, listener, gateway) || sites.has(`${host} ${port}`)) continue;
        sites.add(`${host} ${port}`);
        for (const entry of rules.entries)
          routes.push({ ...entry, owner, admittedBy: gateway.gateway.metadata.namespace, port, host });
      }
    }
    rules ??= rulesOf(owner, anyPort, context);
    routeStates.set(owner, { attachments, rules });
    for (const message of rules.invalid) problems.push({ owner, reason: 'UnsupportedValue', message });
  }
  const accepted = gateways.flatMap(({ unaccepted, listeners }) =>
    unaccepted ? [] : listeners.filter((one) => !one.unaccepted),
  );
  const valid = accepted.filter(({ isValid }) => isValid);
  // For one name, the certificate of the most specific listener.
  const specificity = ({ host }: ListenerState): number => (host.startsWith(anyHost) ? host.length : 300);
  const certificates = new Map<string, Certificate[]>();
  for (const listener of valid.toSorted((a, b) => specificity(b) - specificity(a))) {
    const own = certificatesOf(listener);
    for (const name of new Set(own.flatMap(({ names }) => names))) {
      const key = `${name} ${listener.spec.port}`;
      const having = own.filter(({ names }) => names.includes(name));
      if (!certificates.has(key))
        certificates.set(
          key,
          having.map((certificate) => ({ ...certificate, names: [name] })),
        );
    }
  }
  return {
    listeners: valid.map(({ gateway: owner, spec: { port, protocol } }) => ({
      owner,
      port,
      tls: protocol === 'HTTPS',
    })),
    routes: routes.sort((a, b) => b.precedence - a.precedence),
    boundaries: accepted.map(({ host, spec: { port } }) => ({ host, port })),
    certificates: [...certificates.values()].flat(),
    problems,
    gateways,
    routeStates,
  };
}

/** For the status of a route that is not served. */
const anyPort = { protocol: 'HTTP', port: 80 };
