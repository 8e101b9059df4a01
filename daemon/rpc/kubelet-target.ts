import { apiError, isApiError } from '../apimachinery/api-error.ts';
import { internalIpsOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import type { Dialer } from '../transport/http/dialer.ts';
import type { TcpAddress } from '../transport/tunnel/tunnel.ts';
import type { KubeletTarget } from './administrator-route.ts';
import type { RestCaller } from './rest-caller.ts';

/** Connects directly or through the node's tunnel. */
export type KubeletDialer = (node: string, address: TcpAddress) => Dialer | undefined;

/** Undefined for a server that runs no pods. */
export async function findNode(caller: RestCaller, name: string): Promise<Node | undefined> {
  try {
    return (await caller.json<Node>({ method: 'GET', path: `/api/v1/nodes/${encodeURIComponent(name)}` })).value;
  } catch (error) {
    if (isApiError(error) && error.code === 404) return undefined;
    throw error;
  }
}

/** Returns an agent's Node, and the way to its kubelet port. Throws ApiError. */
export async function findAgent(
  caller: RestCaller,
  name: string,
  kubeletDialer: KubeletDialer | undefined,
): Promise<{ node: Node; target: KubeletTarget }> {
  const node = await findNode(caller, name);
  if (node === undefined) throw apiError('NotFound', `the cluster has no node ${name}`);
  const [host] = internalIpsOf(node);
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port;
  if (host === undefined || !port) throw apiError('ServiceUnavailable', 'it has reported no address');
  const dialer = kubeletDialer?.(name, { host, port });
  if (dialer === undefined) throw apiError('ServiceUnavailable', 'the server that was asked is starting');
  return { node, target: { host, port, dialer } };
}
