// Chooses the address for a kubeconfig that is used on another machine.

import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { KubeconfigContext } from '../../daemon/client/kubeconfig.ts';
import { warnOnStderr } from '../../daemon/config/repeated-flags.ts';
import { hostOf, httpsUrl } from '../../daemon/lib/host-port.ts';
import { findConnectionFault } from '../../daemon/transport/connection-fault.ts';
import { certificatesOf } from '../../daemon/transport/tls/bundle.ts';
import { apiAddressOf } from '../client/addresses.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';

const probeTimeoutMs = 3000;

const isLoopback = (url: string): boolean => /^(localhost|127\.[\d.]+|0\.0\.0\.0|::1?)$/.test(hostOf(url));

/** Returns the address that a server advertises, if that leads to this cluster. A development cluster's does not. */
async function advertisedServer(client: ControlClient, ca: string): Promise<string | undefined> {
  // A user who may not read this gets the warning about the loopback address.
  const reading = apiOf(client).get(resources.endpoints, { namespace: 'default', name: 'kubernetes' });
  const endpoints = await reading.catch(() => undefined);
  const host = endpoints?.subsets?.[0]?.addresses?.[0]?.ip;
  const port = endpoints?.subsets?.[0]?.ports?.[0]?.port;
  if (host === undefined || port === undefined) return undefined;
  return (await findConnectionFault({ host, port, ca }, probeTimeoutMs)) ? undefined : httpsUrl(host, port);
}

/** Returns the cluster of the caller's context `own`, without its credentials, at `address` if that is given. */
export async function sharedCluster(
  client: ControlClient,
  own: KubeconfigContext,
  address: string | undefined,
): Promise<KubeconfigContext> {
  const { servers, controlPort, tlsServerName } = own;
  // A CA's file may also hold its key.
  const ca = certificatesOf(own.ca).join('');

  if (address !== undefined) {
    // A public address is often unreachable from inside, so the certificate is read at the caller's address.
    const fault = await findConnectionFault({ ...apiAddressOf(own.server), ca, name: hostOf(address) }, probeTimeoutMs);
    // Every server's certificate has the name `kubernetes`.
    return { server: address, ca, controlPort, tlsServerName: fault === undefined ? undefined : 'kubernetes' };
  }

  const server = isLoopback(own.server) ? ((await advertisedServer(client, ca)) ?? own.server) : own.server;
  if (isLoopback(server)) warnOnStderr(`${server} works only on this machine: --address <url> sets another address`);
  return { server, servers, ca, controlPort, tlsServerName };
}
