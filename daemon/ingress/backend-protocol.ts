import { keyOf } from '../apimachinery/object-key.ts';
import type { Service, ServicePort } from '../apimachinery/types/core-v1.ts';
import type { Protocol } from '../haproxy/routing.ts';
import { protocolOf } from '../haproxy/upstreams.ts';
import type { Settings } from './annotations.ts';
import { traefikAnnotations } from './traefik-service.ts';

/** The Ingress decides, then the Service. `doubt` is a warning for a port to which Traefik would speak TLS without being told. */
export function backendProtocol(
  settings: Settings,
  service: Service,
  port: ServicePort | undefined,
  path: string,
  isTraefikClass = false,
): { readonly protocol: Protocol; readonly doubt?: string } {
  const told = settings['backend-protocol'] ?? traefikAnnotations(service).settings['backend-protocol'];
  const protocol = told ?? protocolOf(port);
  const withTls = protocol.startsWith('h2') ? 'h2' : 'https';
  // A backend that takes TLS connections gets the other requests over TLS too.
  if (settings['ssl-passthrough'] && path === '/') return { protocol: withTls };
  if (told || !port || (port.port !== 443 && !port.name?.startsWith('https'))) return { protocol };
  if (isTraefikClass) return { protocol: withTls };
  if (port.appProtocol) return { protocol };
  const advice =
    'Set its appProtocol, or the annotation nginx.ingress.kubernetes.io/backend-protocol, to https or http';
  return { protocol, doubt: `port ${port.port} of service ${keyOf(service)} gets requests without TLS. ${advice}` };
}
