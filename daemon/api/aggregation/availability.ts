import type { APIServiceCondition, APIServiceSpec } from '../../apimachinery/types/apiregistration-v1.ts';
import { endpointslices, services } from '../../apimachinery/types/resources.ts';
import type { Dialer } from '../../transport/http/dialer.ts';
import type { Egress } from '../egress/egress.ts';
import type { Registry } from '../registry/registry.ts';

/** Where an extension server is reached, and the name its certificate must have. */
export interface ExtensionTarget {
  readonly host: string;
  readonly port: number;
  readonly servername: string;
  readonly dialer?: Dialer | undefined;
}

/** The condition of an APIService that this server answers itself. */
export const locallyAvailable: APIServiceCondition = {
  type: 'Available',
  status: 'True',
  reason: 'Local',
  message: 'Local APIServices are always available',
};

export type Unavailable = Pick<APIServiceCondition, 'reason' | 'message'>;

/** The Service of an APIService as a target, or why it is none. */
export function targetOf(registry: Registry, egress: Egress, spec: APIServiceSpec): ExtensionTarget | Unavailable {
  const { name = '', namespace = '', port = 443 } = spec.service ?? {};
  const service = registry.cached(services, `${namespace}/${name}`);
  const about = `service/${name} in ${JSON.stringify(namespace)}`;
  if (service === undefined) return { reason: 'ServiceNotFound', message: `${about} is not present` };
  const servername = `${name}.${namespace}.svc`;
  if (service.spec?.type === 'ExternalName') return { host: service.spec.externalName ?? '', port, servername };
  const chosen = service.spec?.ports?.find((one) => one.port === port);
  if (chosen === undefined) {
    return { reason: 'ServicePortError', message: `${about} is not listening on port ${port}` };
  }
  const slices = registry
    .allCached(endpointslices, namespace)
    .filter((slice) => slice.metadata?.labels?.['kubernetes.io/service-name'] === name);
  if (slices.length === 0) {
    return { reason: 'EndpointsNotFound', message: `cannot find endpointslices for ${about}` };
  }
  const portName = chosen.name ?? '';
  const isReady = slices.some(
    (slice) =>
      slice.ports?.some((one) => (one.name ?? '') === portName) &&
      slice.endpoints?.some(({ conditions, addresses }) => conditions?.ready !== false && addresses.length > 0),
  );
  if (!isReady) {
    return {
      reason: 'MissingEndpoints',
      message: `endpoints for ${about} have no addresses with port name ${JSON.stringify(portName)}`,
    };
  }
  return { host: service.spec?.clusterIP ?? '', port, servername, dialer: egress.toService(service, port) };
}
