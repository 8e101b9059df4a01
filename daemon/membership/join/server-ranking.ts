import { createHash } from 'node:crypto';

export interface Candidate {
  readonly server: string;
  readonly isLeader?: boolean | undefined;
}

/** Beside a single follower the leader takes a quarter of the agents: that follower would else carry as much as an only server. */
const leaderWeightBesideOneFollower = 1 / 3;

/** Between 0 and 1, both excluded. */
const hashOf = (text: string): number =>
  (createHash('sha256').update(text).digest().readUIntBE(0, 6) + 1) / (2 ** 48 + 1);

/**
 * Orders servers for a node, the best first, by weighted rendezvous hashing. Nodes spread evenly without knowing of each other,
 * and only those whose best server comes or goes get another. Beside two followers or more, the leader comes last.
 */
export function rankServers(nodeName: string, candidates: readonly Candidate[]): string[] {
  const followers = candidates.filter(({ isLeader }) => !isLeader).length;
  const leaderWeight = followers < 2 ? leaderWeightBesideOneFollower : 0;
  return candidates
    .map(({ server, isLeader }) => ({
      server,
      score: (isLeader ? leaderWeight : 1) / -Math.log(hashOf(`${nodeName} ${server}`)),
    }))
    .sort((one, other) => other.score - one.score)
    .map(({ server }) => server);
}
