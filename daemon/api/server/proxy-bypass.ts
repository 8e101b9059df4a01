import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Stoppable } from '../../lib/components/component.ts';
import { parseIp } from '../../lib/ip.ts';
import { bypassProxyFor } from '../../transport/http/proxy-environment.ts';
import type { Registry } from '../registry/registry.ts';

/** Keeps requests to the nodes' addresses from an HTTP proxy. Their names do not count: a node could call itself "com". */
export function bypassProxyForNodes(registry: Registry): Stoppable {
  return bypassProxyFor(() =>
    registry
      .allCached(nodes)
      .flatMap((node) => internalIpsOf(node))
      .filter((address) => parseIp(address) !== undefined),
  );
}
