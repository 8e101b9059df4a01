import { resolveName } from '../active/resolve.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { some } from '../words.ts';

export const addressesOfName = (name: string, facts: Facts): readonly string[] | undefined =>
  facts.attempt({
    what: `the name ${name}, from this machine`,
    run: () => resolveName(name),
    outcome: (addresses) => some(addresses) || 'no address',
  });

/** Whether a host leads to one of the addresses at which it is served. */
export function checkHostName(host: string | undefined, addresses: readonly string[], facts: Facts): Cause | undefined {
  const found = host === undefined || host.startsWith('*') ? undefined : addressesOfName(host, facts);
  if (found === undefined || found.some((address) => addresses.includes(address) || address === '127.0.0.1'))
    return undefined;
  const next = `point a DNS record for ${host}, or a line of /etc/hosts, at ${addresses[0]}`;
  if (found.length === 0)
    return {
      ...rated('NameNotResolved'),
      summary: `its host ${host} does not resolve on this machine`,
      next,
    };
  return {
    ...rated('NameNotResolved'),
    summary: `its host ${host} resolves to ${some(found)}, but it is served at ${some(addresses)}`,
    next: `unless a load balancer or a router there forwards to the cluster, ${next}`,
  };
}
