import type { Ingress, IngressBackend } from '../apimachinery/types/networking-v1.ts';
import type { Upstream } from '../haproxy/routing.ts';
import { externalUpstream, portOf, serviceUpstream } from '../haproxy/upstreams.ts';
import { annotationsOf } from './annotations.ts';
import { backendProtocol } from './backend-protocol.ts';
import type { RuleContext } from './rule-context.ts';
import { externalNameRefusal, isKeptToNamespace } from './strict-namespaces.ts';

/** Returns the upstream of a backend. A Service that cannot be resolved answers 503 until it can: another rule must not get its requests. */
export function upstreamOf(
  context: RuleContext,
  ingress: Ingress,
  backend: IngressBackend,
  path = '/',
): Upstream | number | undefined {
  const { references, report } = context;
  if (backend.service === undefined) {
    report(ingress, 'UnsupportedBackend', `backends of kind ${backend.resource?.kind ?? '?'} are not supported`);
    return undefined;
  }
  const wanted = backend.service.port?.name || (backend.service.port?.number ?? 0);
  const key = `${ingress.metadata.namespace}/${backend.service.name}`;
  const service = references.service(key);
  if (service === undefined) {
    report(ingress, 'ServiceNotFound', `service ${key} does not exist`);
    return 503;
  }
  if (service.spec.type === 'ExternalName' && isKeptToNamespace(context, ingress)) {
    report(ingress, 'UnsupportedBackend', externalNameRefusal(key));
    return 403;
  }
  const port = portOf(service, wanted);
  const { settings, isTraefikClass } = annotationsOf(ingress);
  const { protocol, doubt } = backendProtocol(settings, service, port, path, isTraefikClass);
  if (doubt) report(ingress, 'PlainHTTP', doubt);
  if (service.spec.type === 'ExternalName') {
    // Such a Service need not list its ports.
    const number = [isTraefikClass || port?.targetPort, port?.port, wanted].find(
      (value) => typeof value === 'number' && value > 0,
    );
    if (typeof number === 'number') return externalUpstream(service.spec.externalName ?? '', number, protocol);
  } else if (port !== undefined) {
    // The id is the backend's name in HAProxy's metrics.
    const id = `${key.replace('/', '_')}_${wanted}`;
    return { ...serviceUpstream(service, port, references), id, protocol };
  }
  report(ingress, 'ServicePortNotFound', `service ${key} has no port ${wanted}`);
  return 503;
}
