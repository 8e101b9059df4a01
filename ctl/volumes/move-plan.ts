// Chooses a node for each volume of a node that is drained. Nothing moves unless all of them can.

import { dirname } from 'node:path';
import type { Node } from '../../daemon/apimachinery/types/core-v1.ts';
import { diskOf, freeSpaceTolerance } from '../../daemon/volumes/directories/rules/free-space.ts';
import { type LocalPath, localPathRootOf } from '../../daemon/volumes/directories/rules/volume.ts';
import type { ClaimName } from '../../daemon/volumes/entries/control-api/for-balsactl.ts';
import { formatBytes } from '../output/columns.ts';

export interface MovingVolume extends ClaimName {
  readonly local: LocalPath;
  /** The space that the volume needs on the target; 0 if that is not known. */
  readonly bytes: number;
}

export interface PlannedMove {
  /** The volumes that move together, because pods use them together. */
  readonly volumes: readonly MovingVolume[];
  readonly node: string;
}

export interface PlanInput {
  readonly source: Node;
  readonly volumes: readonly MovingVolume[];
  readonly targets: readonly Node[];
  /** Returns the claims that would move with this one, or why it cannot move there. */
  dryRun(claim: ClaimName, node: string): Promise<readonly ClaimName[] | string>;
}

export const claimKey = ({ namespace, claim }: ClaimName): string => `${namespace}/${claim}`;

/** Returns the moves, largest first, each to the node with the most free space. Rejects with every claim that has no node, and why. */
export async function planMoves({ source, volumes, targets, dryRun }: PlanInput): Promise<PlannedMove[]> {
  const taken = new Map<object | undefined, number>();
  const diskFor = (target: Node, { local: { path } }: MovingVolume) =>
    diskOf(target, dirname(path) === localPathRootOf(source) ? (localPathRootOf(target) ?? '') : dirname(path));
  const roomFor = (target: Node, volume: MovingVolume): number => {
    const disk = diskFor(target, volume);
    // The nodes measure again before each copy.
    return disk === undefined
      ? Number.MAX_SAFE_INTEGER
      : disk.freeBytes * (1 + freeSpaceTolerance) - (taken.get(disk) ?? 0);
  };
  async function tryOn(target: Node, first: MovingVolume): Promise<PlannedMove | string> {
    const node = target.metadata.name ?? '';
    const claims = await dryRun(first, node);
    if (typeof claims === 'string') return claims;
    const group = volumes.filter((volume) => claims.map(claimKey).includes(claimKey(volume)));
    for (const volume of group) {
      const onDisk = group.filter((other) => diskFor(target, other) === diskFor(target, volume));
      const [needed, room] = [onDisk.reduce((sum, { bytes }) => sum + bytes, 0), roomFor(target, volume)];
      if (needed > room) return `node ${node} does not have enough free space for ${formatBytes(needed)}`;
    }
    for (const volume of group) {
      const disk = diskFor(target, volume);
      taken.set(disk, (taken.get(disk) ?? 0) + volume.bytes);
    }
    return { volumes: group, node };
  }
  const moves: PlannedMove[] = [];
  const problems: string[] = [];
  for (const volume of volumes.toSorted((a, b) => b.bytes - a.bytes)) {
    if (moves.some((move) => move.volumes.includes(volume))) continue;
    const reasons = new Set<string>();
    let found: PlannedMove | undefined;
    for (const target of targets.toSorted((a, b) => roomFor(b, volume) - roomFor(a, volume))) {
      const result = await tryOn(target, volume);
      if (typeof result !== 'string') found = result;
      if (found !== undefined) break;
      reasons.add(String(result));
    }
    if (found !== undefined) moves.push(found);
    else problems.push(`  ${claimKey(volume)}: ${[...reasons].slice(0, 3).join('; ') || 'there is no other node'}`);
  }
  if (problems.length > 0) throw new Error(`no node can take:\n${problems.join('\n')}`);
  return moves;
}
