/**
 * compat(0.3.0): Returns the warning that `balsactl status` shows for as long as the cluster has servers of 0.3.0 or earlier.
 * Those servers do not tie an agent's certificates to its node, and give them the wider rights of their subjects' roles.
 */
export function wideRightsWarning(servers: readonly string[]): string | undefined {
  if (servers.length === 0) return undefined;
  return `agents still have wide rights at ${servers.join(', ')}, where their certificates read all pods and their history: upgrade or remove these servers of 0.3.0 or earlier`;
}
