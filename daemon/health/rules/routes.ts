// Finds the Ingresses and HTTPRoutes that answer 503 although no pod is unhealthy.

import { gatewayGroup } from '../../apimachinery/gateway-api.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Service } from '../../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import { endpointslices, ingresses, services } from '../../apimachinery/types/resources.ts';
import { own } from '../../lib/own-keys.ts';
import { isName } from '../problem.ts';
import type { ObjectRule, Source } from '../rule.ts';
import { createdAt } from './pod-trouble.ts';
import { podGraceMs } from './progress.ts';
import { applicationProblem, countsOf, type Workload, workloadSources } from './workloads.ts';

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

function backendsOfIngress(route: KubernetesObject): Backend[] {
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
}

const backendsOfRoute = (route: KubernetesObject): Backend[] =>
  ((route as HttpRoute).spec?.rules ?? [])
    .filter(({ filters = [] }) => !filters.some(({ type }) => type === 'RequestRedirect'))
    .flatMap(({ backendRefs = [] }) => backendRefs)
    .filter(({ kind = 'Service', group, weight }) => kind === 'Service' && !group && weight !== 0);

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
  if (service === undefined) return `its Service ${isName(name) ? `${name} ` : ''}does not exist`;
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

const slices: Source<EndpointSlice> = {
  ...endpointslices,
  keep: (slice) => ({ ...slice, endpoints: slice.endpoints?.slice(0, 1) }),
};
const httpRoutes: Source = {
  ...ingresses,
  group: gatewayGroup,
  resource: 'httproutes',
  kind: 'HTTPRoute',
  definition: '',
};

const routeRule = (judges: Source, backendsOf: (route: KubernetesObject) => Backend[]): ObjectRule => ({
  name: judges.resource,
  judges,
  reads: [services, slices],
  mayRead: workloadSources,
  prepare(facts) {
    const workloads = Map.groupBy(
      workloadSources.flatMap((one) => facts.list(one)),
      ({ metadata }) => metadata?.namespace,
    );
    const slicesByService = Map.groupBy(
      facts.list(slices),
      ({ metadata }) => `${metadata.namespace}/${metadata.labels?.['kubernetes.io/service-name']}`,
    );
    return (route) => {
      const { namespace = '', name = '', deletionTimestamp } = route.metadata ?? {};
      if (deletionTimestamp || facts.now < createdAt(route) + podGraceMs) return [];

      for (const backend of backendsOf(route)) {
        const place = backend.namespace ?? namespace;
        const service = facts.get(services, place, backend.name);
        const fault = backendProblem(
          backend,
          service,
          slicesByService.get(`${place}/${backend.name}`) ?? [],
          workloads.get(place) ?? [],
        );
        if (fault !== undefined)
          return [
            applicationProblem(
              { kind: judges.kind, name, namespace },
              { reason: 'NoBackend', message: `requests fail: ${fault}` },
            ),
          ];
      }
      return [];
    };
  },
});

export const routeRules: readonly ObjectRule[] = [
  routeRule(ingresses, backendsOfIngress),
  routeRule(httpRoutes, backendsOfRoute),
];
