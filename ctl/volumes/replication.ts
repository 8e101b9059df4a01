// Shows the copies of replicated volumes, for `balsactl volume list` and `balsactl status`.

import { isNodeReady } from '../../daemon/apimachinery/conditions.ts';
import type { Node, PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { isSilent, nodeLossCondition } from '../../daemon/node-loss/rules/node-loss.ts';
import { lookupIn } from '../../daemon/volumes/replication/rules/copy-health.ts';
import {
  copyLine,
  lacksProtection,
  type ReplicationHealth,
  replicationHealth,
  verdictText,
} from '../../daemon/volumes/replication/rules/health.ts';
import { replicationAnnotation } from '../../daemon/volumes/replication/rules/record.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { fewServersCaveat } from '../losses/few-servers.ts';
import { ifReadable } from '../losses/report.ts';
import { formatColumns } from '../output/columns.ts';
import { oneLine } from '../output/terminal.ts';
import { listVolumes } from './volume-rows.ts';

export interface ReplicatedVolume extends ReplicationHealth {
  readonly volume: string;
  readonly claim: string;
}

/** `balsactl status` asks each node itself, and so finds one silent before its Node says so. */
function asSilent(node: Node): Node {
  if (!isNodeReady(node) || isSilent(node)) return node;
  const loss = { type: nodeLossCondition, status: 'True', reason: 'MachineUnreachable' };
  return { ...node, status: { conditions: [loss] } };
}

/** Returns the replicated ones of `volumes`. `notReady` names nodes that the caller has found not ready. */
export async function replicatedAmong(
  client: ControlClient,
  volumes: readonly PersistentVolume[],
  notReady: readonly string[] = [],
): Promise<ReplicatedVolume[]> {
  if (volumes.every(({ metadata }) => metadata.annotations?.[replicationAnnotation] === undefined)) return [];

  const nodes = await ifReadable(apiOf(client).items(resources.nodes));
  const nodeNamed = lookupIn(
    nodes?.map((node) => (notReady.includes(node.metadata.name ?? '') ? asSilent(node) : node)),
  );
  return volumes.flatMap((volume) => {
    const health = replicationHealth(volume, nodeNamed);
    const { claimRef } = volume.spec;
    const claim = claimRef === undefined ? '' : `${claimRef.namespace}/${claimRef.name}`;
    return health ? { volume: volume.metadata.name ?? '', claim, ...health } : [];
  });
}

/** None for a user who may not list volumes. */
export async function findReplicatedVolumes(client: ControlClient, reply: StatusResponse): Promise<ReplicatedVolume[]> {
  if (reply.apiError !== '') return [];
  const notReady = reply.nodes.filter(({ ready }) => !ready).map(({ name }) => name);
  return replicatedAmong(client, (await ifReadable(listVolumes(client))) ?? [], notReady);
}

/** Such as `a:Current,b:Syncing(40%)`. */
export const copiesCell = ({ copies }: ReplicationHealth): string =>
  copies
    .map(
      ({ node, state, syncedPercent }) => `${node}:${state}${syncedPercent === undefined ? '' : `(${syncedPercent}%)`}`,
    )
    .join(',') || '<unknown>';

const needsAttention = (health: ReplicationHealth): boolean =>
  lacksProtection(health) || health.growth !== undefined || health.copies.some(({ state }) => state === 'Kept');

/** Explains each volume that is not protected, whose growth waits, or that has a kept copy. */
export function replicationNotes(volumes: readonly ReplicatedVolume[]): string {
  const lines = volumes
    .filter(needsAttention)
    .flatMap((health) => [
      '',
      `The volume ${health.claim ? `of ${health.claim}` : health.volume} ${verdictText(health)}`,
      ...health.copies.map((copy) => `  ${copyLine(copy)}`),
      ...(health.growth ? [`  ${health.growth}`] : []),
      ...(health.next ? [`  Next: ${health.next}.`] : []),
    ]);
  return lines.map((line) => `${oneLine(line)}\n`).join('');
}

/** The part of `balsactl status`. */
export function replicationText(volumes: readonly ReplicatedVolume[], reply: StatusResponse): string {
  const replicated = volumes.filter(({ state }) => state !== 'Off');
  if (replicated.length === 0) return replicationNotes(volumes);

  const protectedCount = replicated.filter((health) => !lacksProtection(health)).length;
  const rows = replicated.map((health) => [health.claim || health.volume, health.state, copiesCell(health)]);
  const caveat = fewServersCaveat(reply);
  return [
    `\nReplicated volumes: ${protectedCount} of ${replicated.length} protected\n`,
    formatColumns(['claim', 'replication', 'copies'], rows),
    caveat ? `Note: ${caveat}.\n` : '',
    replicationNotes(volumes),
  ].join('');
}
