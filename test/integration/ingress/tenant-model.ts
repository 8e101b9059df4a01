/** Generated Ingresses and HTTPRoutes that compete for one host, and a model of where its requests go. */
import * as fc from 'fast-check';
import { gatewayObject } from './gateway-crds.ts';

/** Objects of one second are ordered by namespace and name, so they are created in this order. */
export const tenants = ['t1', 't2', 't3'];

export interface Claim {
  readonly namespace: string;
  readonly kind: 'Ingress' | 'HTTPRoute';
  readonly type: 'Prefix' | 'Exact' | 'regex' | 'default' | 'canary';
  readonly path: string;
  /** An HTTPRoute matches this many headers and query parameters. The schema allows 16 of each. */
  readonly conditions: number;
  /** Whether it shares its host with all namespaces. */
  readonly shares?: boolean;
  /** It names the wildcard above the host. Only the oldest does. */
  readonly isWildcard?: boolean;
  /** An Ingress's only entry point of Traefik. For `websecure`, its requests on port 80 are redirected. */
  readonly entryPoint?: 'web' | 'websecure';
}

export interface Probe {
  readonly path: string;
  /** Whether it meets the conditions of every route. */
  readonly isMarked: boolean;
}

const longestPath = `/b/${'x'.repeat(1021)}`;
const paths = ['/', '/a', '/a/b', '/ab', '/b', longestPath];
const expressions = ['/.*', '/a.*', '/.*/b.*', '/(a|b)/.*', '/ab.*|/.*'];
/** Those that can match any first segment. */
const unanchored = ['/', '/.*', '/.*/b.*', '/ab.*|/.*'];

export const probes: Probe[] = [...paths, '/a/c', '/a/b/c', '/c', '/c/b'].flatMap((path) =>
  [false, true].map((isMarked) => ({ path, isMarked })),
);

const claim = (namespace: string): fc.Arbitrary<Claim> =>
  fc
    .tuple(
      fc.constantFrom('Ingress', 'HTTPRoute'),
      fc.constantFrom('Prefix', 'Prefix', 'Prefix', 'Exact', 'regex', 'regex', 'default', 'canary'),
      fc.constantFrom('/', '/a', ...paths),
      fc.constantFrom(...expressions),
      fc.constantFrom(0, 0, 1, 16),
      fc.constantFrom(false, false, true),
      fc.constantFrom(false, false, namespace === tenants[0]),
      fc.constantFrom(undefined, undefined, 'web', 'websecure'),
    )
    .map(([wanted, type, path, expression, conditions, shares, isWildcard, entryPoint]) => {
      const kind = type === 'default' || type === 'canary' ? 'Ingress' : wanted;
      return {
        namespace,
        kind,
        type,
        path: { regex: expression, default: '/' }[type] ?? path,
        conditions: kind === 'Ingress' ? 0 : conditions,
        shares,
        isWildcard,
        entryPoint: kind === 'Ingress' ? entryPoint : undefined,
      };
    });

/** From the oldest. */
export const contests: fc.Arbitrary<Claim[]> = fc.tuple(...tenants.map(claim));

function covers({ type, path }: Claim, asked: string): boolean {
  if (type === 'regex') return new RegExp(`^(${path})$`).test(asked);
  return asked === path || (type !== 'Exact' && (path === '/' || asked.startsWith(`${path}/`)));
}

const isCatchAll = ({ type, path }: Claim): boolean => type !== 'Exact' && (path === '/' || path === '/.*');

/** Whether `older` leaves nothing to `younger`. */
function refuses(older: Claim, younger: Claim): boolean {
  const isSame =
    older.path === younger.path &&
    older.type === younger.type &&
    (older.type !== 'regex' || older.kind === younger.kind);
  if (older.shares) return !older.isWildcard && (isCatchAll(older) ? unanchored.includes(younger.path) : isSame);
  return (
    isSame || isCatchAll(older) || (older.type === 'Prefix' && younger.type !== 'regex' && covers(older, younger.path))
  );
}

const specificity = ({ type, path }: Claim): number => (type === 'Exact' ? 9999 : path.length);

/** The answers that are right: a namespace, 308 or 404. */
export function expected(claims: readonly Claim[], { path, isMarked }: Probe): (string | number)[] {
  const served: Claim[] = [];
  for (const one of claims) if (one.type !== 'canary' && !served.some((older) => refuses(older, one))) served.push(one);
  // A shared wildcard gives up a name with all its paths.
  if (served.length > 1 && served[0].isWildcard && served[0].shares) served.shift();
  const matching = served.filter((one) => covers(one, path));
  const holds = ({ conditions }: Claim): boolean => isMarked || conditions === 0;
  // No request gets past the oldest that serves it and does not share.
  const entitled = matching.slice(0, matching.findIndex((one) => !one.shares && holds(one)) + 1 || undefined);
  const serving = entitled.filter(holds).sort((a, b) => specificity(b) - specificity(a));
  const answerOf = ({ namespace, entryPoint }: Claim) => (entryPoint === 'websecure' ? 308 : namespace);
  const names = serving.map(answerOf);
  // What the conditions of an older route leave unserved may go to another, or to none.
  if (names.length === 0 || entitled.some((one) => !one.shares && !holds(one)))
    return [404, ...matching.filter(holds).map(answerOf)];
  return serving.some(({ type }) => type === 'regex') ? names : names.slice(0, 1);
}

export const sharing = (namespaces: string) => ({ 'balsa.io/share-hosts-with': namespaces });

/** The first has the longest name and value that a query parameter may have. */
export const marks = Array.from({ length: 16 }, (_, index) =>
  index === 0 ? { name: 'n'.repeat(256), value: 'v'.repeat(1024) } : { name: `x-${index}`, value: String(index) },
);
/** HAProxy refuses a request with a longer header name. */
export const headerMarks = marks.with(0, { name: 'n'.repeat(255), value: `"' #$%{}\\`.padEnd(4096, 'v') });

export function objectOf(
  { namespace, kind, type, path, conditions, shares, isWildcard, entryPoint = '' }: Claim,
  name: string,
  exactHost: string,
) {
  const host = isWildcard ? exactHost.replace(/^[^.]+/, '*') : exactHost;
  const shared = shares ? sharing('*') : {};
  if (kind === 'HTTPRoute') {
    const match = {
      path: { type: { Prefix: 'PathPrefix', regex: 'RegularExpression' }[type] ?? type, value: path },
      headers: headerMarks.slice(0, conditions),
      queryParams: marks.slice(0, conditions),
      ...(conditions > 0 && { method: 'GET' }),
    };
    const backendRefs = Array(conditions || 1).fill({ name: 'app', port: 80, weight: 1_000_000 });
    const spec = { parentRefs: [{ name: 'own' }], hostnames: [host], rules: [{ matches: [match], backendRefs }] };
    return gatewayObject(kind, name, spec, { namespace, annotations: shared });
  }
  const nginx = 'nginx.ingress.kubernetes.io';
  const annotations = {
    regex: { [`${nginx}/use-regex`]: 'true' },
    canary: { [`${nginx}/canary`]: 'true', [`${nginx}/canary-weight`]: '100' },
  }[type];
  const backend = { service: { name: 'app', port: { number: 80 } } };
  const pathType = { regex: 'ImplementationSpecific', canary: 'Prefix' }[type] ?? type;
  const spec =
    type === 'default'
      ? { defaultBackend: backend, rules: [{ host }] }
      : { rules: [{ host, http: { paths: [{ path, pathType, backend }] } }] };
  return {
    kind,
    metadata: {
      namespace,
      name,
      annotations: { ...annotations, ...shared, 'traefik.ingress.kubernetes.io/router.entrypoints': entryPoint },
    },
    spec: { ingressClassName: 'balsa', ...spec },
  };
}
