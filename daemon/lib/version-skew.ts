/** How far apart the versions of a cluster's nodes may be, as an upgrade goes through them one by one. */
const rules = {
  /** Servers are upgraded first, and agents may be left for later: what Kubernetes promises its kubelets. */
  agent: { older: 3, newer: 0 },
  server: { older: 1, newer: 1 },
} as const;

/** No later release works beside one that is older than this, whatever the rules allow. */
const floor = '0.6';

const minorOf = (version: string): number => {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return major * 1000 + minor;
};

/**
 * Returns why a node with version `theirs` may not be in the cluster of a server with version `ours`; undefined if it
 * may. Versions are `major.minor.patch`; a node that names none is older than all that do.
 */
export function skewProblem(role: keyof typeof rules, theirs: string, ours: string): string | undefined {
  const { older, newer } = rules[role];
  const ahead = minorOf(theirs || '0.0.0') - minorOf(ours);
  if (minorOf(theirs || '0.0.0') < minorOf(floor) && minorOf(ours) > minorOf(floor))
    return `balsad ${theirs || 'without a version'} is too old for a server with ${ours}: upgrade it to ${floor} first`;
  if (ahead <= newer && -ahead <= older) return undefined;
  const remedy =
    ahead > 0
      ? `upgrade the servers first, one minor version at a time`
      : `upgrade it to a version that is at most ${older} minor version${older === 1 ? '' : 's'} older`;
  return `balsad ${theirs || 'without a version'} is too ${ahead > 0 ? 'new' : 'old'} for a server with ${ours}: ${remedy}`;
}
