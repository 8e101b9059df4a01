/** The routes' part of the record of hosts. */
import { isConditionTrue } from '../apimachinery/conditions.ts';
import { entriesOf, type GatewayRoute, gatewayControllerName } from '../apimachinery/gateway-api.ts';
import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import { type Arrivals, arrivalKey, hostArrivals, parseArrivals } from '../haproxy/host-record.ts';
import type { Attachment } from './attachment.ts';

const isServed = ({ status }: GatewayRoute): boolean =>
  entriesOf(status?.parents).some(
    ({ controllerName, conditions }) =>
      controllerName === gatewayControllerName &&
      isConditionTrue(entriesOf(conditions), 'Accepted') &&
      !entriesOf(conditions).some(({ reason }) => reason === 'PathConflict'),
  );

export function routeArrivals(
  routes: readonly GatewayRoute[],
  states: ReadonlyMap<GatewayRoute, { readonly attachments: readonly Attachment[] }>,
  record: ConfigMap | undefined,
): Arrivals {
  const recorded = parseArrivals(record?.data?.['routes']);
  const users = routes.map((owner) => {
    const attached = states.get(owner)?.attachments.flatMap(({ listeners }) => [...listeners.values()].flat()) ?? [];
    // A route keeps its hosts while its Gateway is replaced.
    const kept = [owner.spec?.hostnames ?? []]
      .flat()
      .filter((host) => typeof host === 'string' && recorded?.has(arrivalKey(host, owner)));
    return { owner, hosts: [...attached, ...kept], isServed: isServed(owner) };
  });
  return hostArrivals(users, recorded);
}
