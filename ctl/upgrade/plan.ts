import { isOlder } from '../../daemon/lib/is-older.ts';
import { skewProblem } from '../../daemon/lib/version-skew.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { NodeRelease } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { formatBytes } from '../output/columns.ts';
import type { Archive } from './archive-file.ts';

export interface ClusterNode {
  readonly name: string;
  readonly role: 'server' | 'agent';
  readonly isSkipped: boolean;
}

/** `version` is empty if the node did not answer. */
export type DescribedNode = ClusterNode & NodeRelease;

export interface Plan {
  /** The nodes to upgrade, in the order of their upgrades. */
  readonly upgrades: readonly { readonly node: DescribedNode; readonly archive: Archive }[];
  readonly skipped: readonly DescribedNode[];
  readonly obstacles: readonly string[];
}

/** Followers, the leader, then agents: a bad release stops at a follower, and the lead changes once. */
export function nodesInOrder({ members, nodes }: StatusResponse, skip: readonly string[]): ClusterNode[] {
  const servers = [...members]
    .sort((a, b) => Number(a.isLeader) - Number(b.isLeader) || a.name.localeCompare(b.name))
    .map(({ name }) => name);
  if (servers.includes('')) throw new Error('a server has not finished joining: see balsactl member list');
  const names = [...new Set([...servers, ...nodes.map(({ name }) => name).sort()])];
  const unknown = skip.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new UsageError(`--skip: the cluster has no node ${unknown}`);
  return names.map((name) => ({
    name,
    role: servers.includes(name) ? 'server' : 'agent',
    isSkipped: skip.includes(name),
  }));
}

export const isStaged = ({ attempt }: NodeRelease, { sha256 }: Archive): boolean =>
  attempt?.phase === 'staged' && attempt.sha256 === sha256;

function obstacleTo(node: DescribedNode, archive: Archive | undefined): string | undefined {
  if (archive === undefined) return `name the archive for ${node.architecture} too`;
  if (isOlder(archive.version, node.version))
    return `it runs ${node.version}, which is newer than ${archive.version}: to go back, see "Roll back" in the upgrade guide`;
  const neededBytes = isStaged(node, archive) ? 0 : archive.bytes + archive.unpackedBytes;
  if (node.freeBytes >= neededBytes) return undefined;
  return `/opt/balsa has ${formatBytes(Number(node.freeBytes))} free, and needs ${formatBytes(neededBytes)}`;
}

/** Whether `node`, as it is now, can be in one cluster with the others of `moving` once they have the version `target`. */
function skewObstacle(node: DescribedNode, moving: readonly DescribedNode[], target: string): string | undefined {
  if (node.version === '') return undefined;
  const moves = (role: string): boolean => moving.some((other) => other !== node && other.role === role);
  const withServers = moves('server') ? skewProblem(node.role, node.version, target) : undefined;
  if (withServers !== undefined || node.role === 'agent' || moving.includes(node) || !moves('agent'))
    return withServers;
  if (skewProblem('agent', target, node.version) === undefined) return undefined;
  return `this server would stay at ${node.version}, and agents may not be newer: upgrade it first`;
}

export function planUpgrade(nodes: readonly DescribedNode[], archives: readonly Archive[]): Plan {
  const archiveOf = (node: DescribedNode): Archive | undefined =>
    archives.find(({ architecture }) => architecture === node.architecture);
  const skipped = nodes.filter(({ isSkipped, refusal }) => isSkipped || refusal !== '');
  const moving = nodes.filter((node) => !skipped.includes(node) && node.sha256 !== archiveOf(node)?.sha256);
  const obstacles = nodes.flatMap((node) => {
    const own = moving.includes(node) ? obstacleTo(node, archiveOf(node)) : undefined;
    const obstacle = own ?? skewObstacle(node, moving, archives[0]!.version);
    return obstacle === undefined ? [] : `${node.name}: ${obstacle}`;
  });
  if (skipped.length === nodes.length)
    obstacles.push('every node is skipped: see "Upgrade node by node" in the upgrade guide');
  const upgrades = obstacles.length > 0 ? [] : moving.map((node) => ({ node, archive: archiveOf(node)! }));
  return { upgrades, skipped, obstacles };
}
