// Finds the Ingresses and HTTPRoutes that answer 503 although no pod is unhealthy, for `balsactl status`.
import type { UnhealthyWorkload } from '../../../proto/generated/balsa/control/v1/control.ts';
import { groupBy } from '../../lib/group-by.ts';
import type { KubernetesObject } from '../resource.ts';
import type { Service } from '../types/core-v1.ts';
import type { EndpointSlice } from '../types/discovery-v1.ts';
import type { Ingress } from '../types/networking-v1.ts';
import { podGraceMs } from './workload-health.ts';

interface Backend {
  readonly namespace?: string | undefined;
  readonly name: string;
  /** A name or a number. */
  readonly port?: string | number | undefined;
}

interface HttpRoute {
  readonly spec?: { rules?: { backendRefs?: (Backend & { kind?: string; group?: string; weight?: number })[] }[] };
}

/** Each kind's collection, and the Services to which it sends requests. */
export const routeKinds: readonly { kind: string; path: string; backendsOf(route: KubernetesObject): Backend[] }[] = [
  {
    kind: 'Ingress',
    path: '/apis/networking.k8s.io/v1/ingresses',
    backendsOf(route) {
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
        .flatMap(({ backendRefs = [] }) => backendRefs)
        .filter(({ kind = 'Service', group, weight }) => kind === 'Service' && !group && weight !== 0),
  },
];

function backendProblem({ name, port }: Backend, service: Service | undefined, slices: readonly EndpointSlice[]) {
  if (service === undefined) return `its Service ${name} does not exist`;
  if (service.spec.type === 'ExternalName') return undefined;

  const servicePort = service.spec.ports?.find((one) => one.name === port || one.port === port);
  if (servicePort === undefined) return `its Service ${name} has no port ${port}`;
  // Endpoints that are not ready are unhealthy pods, which are reported themselves.
  const hasEndpoints = slices.some(
    ({ endpoints, ports }) => endpoints?.length && ports?.some((one) => (one.name ?? '') === (servicePort.name ?? '')),
  );
  return hasEndpoints ? undefined : `its Service ${name} has no endpoints for port ${port}`;
}

/** Returns a function that judges one route. */
export function routeJudge(services: readonly Service[], slices: readonly EndpointSlice[], now: number) {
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
      const problem = backendProblem(backend, servicesByKey.get(key), slicesByKey.get(key) ?? []);
      if (problem !== undefined) return [{ namespace, kind, name, message: `requests fail: ${problem}` }];
    }
    return [];
  };
}
