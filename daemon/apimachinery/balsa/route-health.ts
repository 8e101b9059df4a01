// Finds the Ingresses and HTTPRoutes that answer 503 although no pod is unhealthy, for `balsactl status`.
import type { UnhealthyWorkload } from '../../../proto/generated/balsa/control/v1/control.ts';
import { groupBy } from '../../lib/group-by.ts';
import { own } from '../../lib/own-keys.ts';
import { controllerOf } from '../owner-reference.ts';
import type { KubernetesObject } from '../resource.ts';
import type { Service } from '../types/core-v1.ts';
import type { EndpointSlice } from '../types/discovery-v1.ts';
import type { Ingress } from '../types/networking-v1.ts';
import { countsOf, podGraceMs, type Workload } from './workload-health.ts';

interface Backend {
  readonly namespace?: string | undefined;
  readonly name: string;
  /** A name or a number. */
  readonly port?: string | number | undefined;
}

interface HttpRoute {
  readonly spec?: {
    rules?: {
      filters?: { type?: string }[];
      backendRefs?: (Backend & { kind?: string; group?: string; weight?: number })[];
    }[];
  };
}

/** An Ingress must name a backend even if it only redirects, so such a backend is often a placeholder. */
function answersByItself({ metadata }: Ingress): boolean {
  const annotation = (name: string): string => metadata.annotations?.[`nginx.ingress.kubernetes.io/${name}`] ?? '';
  const redirects = ['permanent-redirect', 'temporal-redirect'].some((name) => annotation(name) !== '');
  return redirects || ['configuration-snippet', 'server-snippet'].some((name) => /\breturn\s/.test(annotation(name)));
}

/** Each kind's collection, and the Services to which it sends requests. */
export const routeKinds: readonly { kind: string; path: string; backendsOf(route: KubernetesObject): Backend[] }[] = [
  {
    kind: 'Ingress',
    path: '/apis/networking.k8s.io/v1/ingresses',
    backendsOf(route) {
      if (answersByItself(route as Ingress)) return [];

      const { defaultBackend, rules = [] } = (route as Ingress).spec;
      const backends = [defaultBackend, ...rules.flatMap(({ http }) => http?.paths.map(({ backend }) => backend))];
      return (
        backends
          .flatMap((backend) => backend?.service ?? [])
          .map(({ name, port }) => ({ name, port: port?.name || port?.number }))
          // The AWS Load Balancer Controller's name for an action that needs no Service.
          .filter(({ port }) => port !== 'use-annotation')
      );
    },
  },
  {
    kind: 'HTTPRoute',
    path: '/apis/gateway.networking.k8s.io/v1/httproutes',
    backendsOf: (route) =>
      ((route as HttpRoute).spec?.rules ?? [])
        .filter(({ filters = [] }) => !filters.some(({ type }) => type === 'RequestRedirect'))
        .flatMap(({ backendRefs = [] }) => backendRefs)
        .filter(({ kind = 'Service', group, weight }) => kind === 'Service' && !group && weight !== 0),
  },
];

/** Whether the selector is meant for the workload's pods. */
function selectsPodsOf(selector: Readonly<Record<string, string>>, workload: Workload): boolean {
  const { kind, metadata, spec } = workload;
  // A Deployment's old revisions have no pods either, but only its present template says what will run.
  if (controllerOf(workload)?.kind === 'Deployment') return false;
  if (kind === 'StatefulSet' && selector['statefulset.kubernetes.io/pod-name']?.startsWith(`${metadata?.name}-`))
    return true;

  const labels = (spec?.jobTemplate?.spec ?? spec)?.template?.metadata?.labels ?? {};
  const known = Object.keys(selector).filter((key) => own(labels, key) !== undefined);
  if (known.length === 0 || known.some((key) => labels[key] !== selector[key])) return false;
  // Pods can get further labels when they run, such as a database's role.
  return known.length === Object.keys(selector).length || countsOf(workload).wanted === 0;
}

/**
 * A Service without any endpoint is the route's fault only if nothing is there to give it pods, as after a typo in its
 * selector. Its workload may be scaled to zero or suspended on purpose, and one that lacks pods against its owner's
 * will is reported itself. An operator that owns the Service may have parked the application without leaving a workload.
 */
const isAccountedFor = ({ metadata, spec }: Service, workloads: readonly Workload[]): boolean =>
  (metadata.ownerReferences ?? []).length > 0 || workloads.some((one) => selectsPodsOf(spec.selector ?? {}, one));

function backendProblem(
  { name, port }: Backend,
  service: Service | undefined,
  slices: readonly EndpointSlice[],
  workloads: readonly Workload[],
): string | undefined {
  if (service === undefined) return `its Service ${name} does not exist`;
  if (service.spec.type === 'ExternalName') return undefined;

  const servicePort = service.spec.ports?.find((one) => one.name === port || one.port === port);
  if (servicePort === undefined) return `its Service ${name} has no port ${port}`;
  if (!slices.some(({ endpoints }) => endpoints?.length) && isAccountedFor(service, workloads)) return undefined;

  // Endpoints that are not ready are unhealthy pods, which are reported themselves.
  const hasEndpoints = slices.some(
    ({ endpoints, ports }) => endpoints?.length && ports?.some((one) => (one.name ?? '') === (servicePort.name ?? '')),
  );
  return hasEndpoints ? undefined : `its Service ${name} has no endpoints for port ${port}`;
}

/** Returns a function that judges one route. */
export function routeJudge(
  services: readonly Service[],
  slices: readonly EndpointSlice[],
  now: number,
  workloads: readonly Workload[] = [],
) {
  const workloadsByNamespace = groupBy(workloads, ({ metadata }) => metadata?.namespace);
  const servicesByKey = new Map(services.map((one) => [`${one.metadata.namespace}/${one.metadata.name}`, one]));
  const slicesByKey = groupBy(
    slices,
    ({ metadata }) => `${metadata.namespace}/${metadata.labels?.['kubernetes.io/service-name']}`,
  );

  return (route: KubernetesObject): UnhealthyWorkload[] => {
    const { kind = '', metadata: { namespace = '', name = '', creationTimestamp, deletionTimestamp } = {} } = route;
    if (deletionTimestamp || now < Date.parse(creationTimestamp ?? '') + podGraceMs) return [];

    for (const backend of routeKinds.find((row) => row.kind === kind)?.backendsOf(route) ?? []) {
      const key = `${backend.namespace ?? namespace}/${backend.name}`;
      const candidates = workloadsByNamespace.get(backend.namespace ?? namespace) ?? [];
      const problem = backendProblem(backend, servicesByKey.get(key), slicesByKey.get(key) ?? [], candidates);
      if (problem !== undefined) return [{ namespace, kind, name, message: `requests fail: ${problem}` }];
    }
    return [];
  };
}
