// k3s's servers share one API certificate, which has the `tls-san` names of all servers. In Balsa, the `tls-san` names
// of the first server apply to the whole cluster, so that server must be given the other servers' names too.
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { isServer, k3sValuesOf } from '../export/settings.ts';

const namesOf = (server: Node): string[] => k3sValuesOf(server, 'tls-san').flatMap((value) => value.split(','));
const addressesOf = ({ metadata, status }: Node): string[] => [
  metadata.name ?? '',
  ...(status?.addresses ?? []).map(({ address }) => address),
];
const allNamesOf = (nodes: readonly Node[]): string[] => [...new Set(nodes.filter(isServer).flatMap(namesOf))];

/**
 * Returns the `tls-san` entries that are also an agent's name or address. Balsa does not let such an agent join,
 * because the agent's certificate could be used to impersonate the API server.
 */
export function agentsInCertificate(nodes: readonly Node[]): string[] {
  const ofAgents = nodes.filter((node) => !isServer(node)).flatMap(addressesOf);
  return allNamesOf(nodes).filter((name) => ofAgents.includes(name));
}

/**
 * Returns the `--tls-san` flags for a server's `balsactl install`, each with a leading space. An empty `--tls-san=`
 * discards the names in k3s's unit, and is added if those include an agent's name or address.
 */
export function tlsSanFlags(server: Node, isFirst: boolean, nodes: readonly Node[]): string {
  const ofAgents = agentsInCertificate(nodes);
  const unneeded = ofAgents.length > 0 ? ofAgents : [...namesOf(server), ...nodes.flatMap(addressesOf)];
  const added = allNamesOf(nodes).filter((name) => /^[\w*:][\w.:-]*$/.test(name) && !unneeded.includes(name));
  return `${ofAgents.length > 0 ? ' --tls-san=' : ''}${isFirst && added.length > 0 ? ` --tls-san=${added.join()}` : ''}`;
}
