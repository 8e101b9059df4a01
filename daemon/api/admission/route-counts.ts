// How much of a namespace's route budget its Ingresses and Gateway API routes use.
import { entriesOf, type GatewayRoute } from '../../apimachinery/gateway-api.ts';
import { nginxPrefix } from '../../apimachinery/ingress-class.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';

/** The proxy repeats annotations and filters for each path, so a route counts once more for this much of them. */
const bytesPerRoute = 4096;

export interface RouteCount {
  readonly routes: number;
  /** What the object adds to each route of its namespace: a `server-snippet` also applies to other Ingresses' paths. */
  readonly surcharge: number;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);
const extraRoutesFor = (value: unknown): number =>
  Math.floor(Buffer.byteLength(JSON.stringify(value ?? '')) / bytesPerRoute);
/** An absent list matches everything, which takes one route. A CRD without a schema lets any value in. */
const atLeastOne = (list: unknown): number => (Array.isArray(list) ? Math.max(1, list.length) : 1);

export function countIngress({ metadata, spec }: Ingress): RouteCount {
  const { rules = [], defaultBackend } = spec;
  const { [`${nginxPrefix}server-snippet`]: serverSnippet, ...annotations } = metadata.annotations ?? {};
  const ofProxy = Object.entries(annotations).filter(([key]) => key.includes('ingress.kubernetes.io/'));

  const paths = sum(rules.map(({ http }) => atLeastOne(http?.paths))) + (defaultBackend ? atLeastOne(rules) : 0);
  return {
    routes: paths * (1 + extraRoutesFor(ofProxy)) + extraRoutesFor(spec),
    surcharge: extraRoutesFor(serverSnippet),
  };
}

export function countGatewayRoute({ spec }: GatewayRoute): RouteCount {
  const ofRules = entriesOf(spec?.rules).map(
    (rule) => atLeastOne(rule.matches) * atLeastOne(rule.backendRefs) * (1 + extraRoutesFor(rule)),
  );
  const sites = atLeastOne(spec?.parentRefs) * atLeastOne(spec?.hostnames);
  return { routes: sites * Math.max(1, sum(ofRules)), surcharge: 0 };
}

export function totalRoutes(counts: readonly RouteCount[]): number {
  const surcharge = counts.reduce((largest, count) => Math.max(largest, count.surcharge), 0);
  return sum(counts.map(({ routes }) => routes)) * (1 + surcharge);
}

export const isWithin = (count: RouteCount, limit: RouteCount): boolean =>
  count.routes <= limit.routes && count.surcharge <= limit.surcharge;
