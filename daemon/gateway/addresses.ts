/** Where a Gateway is served: at an address of the pool, which a Service holds for it, or at the nodes' addresses. */
import { entriesOf, type Gateway } from '../apimachinery/gateway-api.ts';
import type { Service } from '../apimachinery/types/core-v1.ts';
import { digest } from '../haproxy/encoding.ts';
import type { References } from '../haproxy/referenced-objects.ts';
import { AddressPool } from '../lib/address-pool.ts';
import type { Fault } from './fault.ts';

/** With the value `nodes`, a Gateway takes no address of the pool. */
export const addressAnnotation = 'balsa.io/gateway-address';

export interface OwnAddresses {
  readonly assigned: readonly string[];
  readonly requested: string | undefined;
  /** Why none is assigned. */
  readonly fault: Fault | undefined;
}

export const serviceNameOf = ({ metadata: { name = '', uid = '' } }: Gateway): string =>
  `gateway-${name.replaceAll('.', '-').slice(0, 46)}-${digest(uid).slice(0, 8)}`;

export function serviceOf(gateway: Gateway, references: References): Service | undefined {
  const service = references.service(`${gateway.metadata.namespace}/${serviceNameOf(gateway)}`);
  return service?.metadata.ownerReferences?.some(({ uid }) => uid === gateway.metadata.uid) ? service : undefined;
}

export const requestedAddresses = ({ spec }: Gateway): string[] =>
  entriesOf(spec?.addresses).flatMap(({ value }) => (value ? String(value) : []));

/** Returns undefined for a Gateway at the nodes' addresses. One that is there already stays, as DNS records point to them. */
export function ownAddresses(
  gateway: Gateway,
  entries: readonly string[],
  references: References,
): OwnAddresses | undefined {
  const choice = gateway.metadata.annotations?.[addressAnnotation];
  if (entries.length === 0 || choice === 'nodes') return undefined;
  const pool = new AddressPool(entries);
  const service = serviceOf(gateway, references);
  const [requested, second] = requestedAddresses(gateway);
  const isAtNodes = entriesOf(gateway.status?.addresses).some(({ value }) => !pool.includes(String(value)));
  if (isAtNodes && !service && !requested && choice !== 'pool') return undefined;
  const none = (reason: string, message: string): OwnAddresses => ({
    assigned: [],
    requested,
    fault: { reason, message },
  });
  if (requested && !pool.includes(requested))
    return none('AddressNotUsable', `${requested} is not in --load-balancer-pool`);
  if (second) return none('AddressNotUsable', 'spec.addresses may have only one value');
  const assigned = (service?.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) =>
    ip && pool.includes(ip) ? ip : [],
  );
  if (requested ? assigned.includes(requested) : assigned.length > 0) return { assigned, requested, fault: undefined };
  const where = service ? `Service ${serviceNameOf(gateway)}` : 'the Gateway';
  return none(
    'AddressNotAssigned',
    `it waits for ${requested ?? 'an address of the pool'}: see the events of ${where}`,
  );
}
