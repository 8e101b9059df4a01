import type { ApiClient } from '../client/api-client.ts';
import type { Router } from '../haproxy/router.ts';
import type { Logger } from '../lib/logger.ts';
import { GatewayObjects } from './gateway-objects.ts';
import { gatewayRouting } from './routing.ts';

export interface GatewayOptions {
  /** Acts as `system:serviceaccount:kube-system:balsa-ingress`. */
  readonly client: ApiClient;
  readonly router: Router;
  /** The addresses that Gateways get one of. */
  readonly pool?: readonly string[];
  readonly logger: Logger;
}

/** Gives the Gateways of our classes, and their routes, to this node's HAProxy. */
export function startGateway({ client, router, pool = [], logger }: GatewayOptions): { stop(): Promise<void> } {
  const objects = new GatewayObjects(client, logger, router.changed);
  const remove = router.addSource('gateway', (references) => {
    const snapshot = objects.read();
    return snapshot && gatewayRouting(snapshot, references, pool);
  });
  return {
    stop() {
      remove();
      return objects.stop();
    },
  };
}
