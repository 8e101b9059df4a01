/** Whether a namespace lets another use its host. `path-claims.ts` decides what follows for paths, and `tenants.ts` for certificates. */
import type { ObjectReference } from '../apimachinery/types/core-v1.ts';
import { beforeUpgrade } from './host-record.ts';
import type { Owner, Route, Tenant } from './routing.ts';

/** On an Ingress or route: the namespaces, or `*`, that may have longer paths of its hosts, and names below its wildcards. */
export const shareAnnotation = 'balsa.io/share-hosts-with';

export const namespaceOf = ({ owner }: { readonly owner: Owner }): string | undefined => owner.metadata?.namespace;
export const nameOf = ({ kind, metadata }: Owner): string => `${kind} ${metadata?.namespace}/${metadata?.name}`;

/** Names the other side of a conflict. It points to that object's annotations if they can end the conflict. */
export const asRival = ({ kind = '', metadata }: Owner, sharingHelps: boolean): ObjectReference => ({
  kind,
  namespace: metadata?.namespace ?? '',
  name: metadata?.name ?? '',
  ...(sharingHelps && { fieldPath: 'metadata.annotations' }),
});

/** Gateway API prescribes how the routes that a Gateway admits are merged, whatever their namespaces. */
export const haveSameGateway = (a: Route, b: Route): boolean =>
  a.admittedBy !== undefined && a.admittedBy === b.admittedBy;

export const areSameTenant = (a: Route, b: Route): boolean =>
  namespaceOf(a) === namespaceOf(b) || haveSameGateway(a, b);

export const wereServedTogether = (a: Tenant, b: Tenant): boolean =>
  a.arrivedAt === beforeUpgrade && b.arrivedAt === beforeUpgrade;

/** Whether the namespace of `older` has agreed to `newer`. */
export function sharesWith(older: Route, newer: Tenant): boolean {
  if (wereServedTogether(older, newer)) return true;
  // A Gateway's namespace agrees by `allowedRoutes`.
  if (namespaceOf(older) === newer.admittedBy) return true;
  if (older.sharedWith) return older.sharedWith.some((name) => name === '*' || name === namespaceOf(newer));
  return older.isTraefikClass === true && newer.isTraefikClass === true;
}

/** Sets `sharedWith` on the routes of one site. One object's annotation holds for all routes of its namespace, such as its canaries. */
export function withSharing<R extends Route>(routes: readonly R[]): readonly R[] {
  const names = new Map<string | undefined, string[]>();
  for (const { metadata } of new Set(routes.map(({ owner }) => owner))) {
    const own = metadata?.annotations?.[shareAnnotation]?.split(/[\s,]+/);
    if (own) names.set(metadata?.namespace, [...(names.get(metadata?.namespace) ?? []), ...own]);
  }
  return names.size === 0 ? routes : routes.map((route) => ({ ...route, sharedWith: names.get(namespaceOf(route)) }));
}

export const sharingAdvice = ({ owner: { kind, metadata }, sharedWith = [] }: Route, newer: Tenant): string =>
  `To share the host: kubectl annotate --overwrite -n ${metadata?.namespace} ${kind?.toLowerCase()} ${metadata?.name} ` +
  `${shareAnnotation}=${[...sharedWith.filter((name) => /^[a-z0-9-]+$/.test(name)), namespaceOf(newer)].join()}`;
