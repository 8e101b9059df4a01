// An agent that reaches the servers only through a load balancer knows each as `https://<load balancer>/?server=<its IP address>`.
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import { serverNameFor } from './tls-server-names.ts';

export const balancedUrl = (balancer: string, serverIp: string): string =>
  `${new URL(balancer).origin}/?server=${serverIp}`;

export const isBalanced = (url: string): boolean => url.includes('/?server=');

/**
 * Returns the TLS options for a `balancedUrl`: the SNI name selects the server, and the certificate is checked against
 * that server's IP address. So the load balancer's address needs no `--tls-san`. Returns no options for any other URL.
 */
export function balancedTls(
  url: string,
  check = checkServerIdentity,
): Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'> {
  const serverIp = new URL(url).searchParams.get('server');
  if (serverIp === null) return {};
  return {
    servername: serverNameFor('api', serverIp),
    checkServerIdentity: (_, certificate) => check(serverIp, certificate),
  };
}
