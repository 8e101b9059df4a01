/** Generated Ingresses and HTTPRoutes that compete for one host, and a model of where its requests go. */
import fc from 'fast-check';

/** Objects of one second are ordered by namespace and name, so they are created in this order. */
export const tenants = ['t1', 't2', 't3'];

export interface Claim {
  readonly namespace: string;
  readonly kind: 'Ingress' | 'HTTPRoute';
  readonly type: 'Prefix' | 'Exact' | 'regex' | 'default' | 'canary';
  readonly path: string;
  /** An HTTPRoute matches this many headers and query parameters. The schema allows 16 of each. */
  readonly conditions: number;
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
    )
    .map(([wanted, type, path, expression, conditions]) => {
      const kind = type === 'default' || type === 'canary' ? 'Ingress' : wanted;
      return {
        namespace,
        kind,
        type,
        path: { regex: expression, default: '/' }[type] ?? path,
        conditions: kind === 'Ingress' ? 0 : conditions,
      };
    });

/** From the oldest. */
export const contests: fc.Arbitrary<Claim[]> = fc.tuple(...tenants.map(claim));

function covers({ type, path }: Claim, asked: string): boolean {
  if (type === 'regex') return new RegExp(`^(${path})$`).test(asked);
  return asked === path || (type !== 'Exact' && (path === '/' || asked.startsWith(`${path}/`)));
}

const isCatchAll = ({ type, path }: Claim): boolean => type !== 'Exact' && (path === '/' || path === '/.*');

/** The answers that are right: a namespace, or 404. */
export function expected(claims: readonly Claim[], { path, isMarked }: Probe): (string | number)[] {
  const served: Claim[] = [];
  for (const one of claims)
    if (one.type !== 'canary' && !(served.some(isCatchAll) && unanchored.includes(one.path))) served.push(one);
  const matching = served.filter((one) => covers(one, path));
  const holds = ({ conditions }: Claim): boolean => isMarked || conditions === 0;
  const first = matching.find((one) => !isCatchAll(one)) ?? matching[0];
  if (first === undefined) return [404];
  // What the oldest leaves unserved may go to any other that matches.
  if (!holds(first)) return [404, ...matching.filter(holds).map(({ namespace }) => namespace)];
  // An older catch-all that is an expression may outrank a path below it.
  const [oldest] = matching;
  return oldest.type === 'regex' && holds(oldest) ? [oldest.namespace, first.namespace] : [first.namespace];
}

/** The first has the longest name and value that a query parameter may have. */
export const marks = Array.from({ length: 16 }, (_, index) =>
  index === 0 ? { name: 'n'.repeat(256), value: 'v'.repeat(1024) } : { name: `x-${index}`, value: String(index) },
);
/** HAProxy refuses a request with a longer header name. */
export const headerMarks = marks.with(0, { name: 'n'.repeat(255), value: `"' #$%{}\\`.padEnd(4096, 'v') });

export function objectOf({ namespace, kind, type, path, conditions }: Claim, name: string, host: string) {
  if (kind === 'HTTPRoute') {
    const match = {
      path: { type: { Prefix: 'PathPrefix', regex: 'RegularExpression' }[type] ?? type, value: path },
      headers: headerMarks.slice(0, conditions),
      queryParams: marks.slice(0, conditions),
      ...(conditions > 0 && { method: 'GET' }),
    };
    const backendRefs = Array(conditions || 1).fill({ name: 'app', port: 80, weight: 1_000_000 });
    const spec = { parentRefs: [{ name: 'own' }], hostnames: [host], rules: [{ matches: [match], backendRefs }] };
    return { apiVersion: 'gateway.networking.k8s.io/v1', kind, metadata: { namespace, name }, spec };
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
    metadata: { namespace, name, annotations: annotations ?? {} },
    spec: { ingressClassName: 'balsa', ...spec },
  };
}
