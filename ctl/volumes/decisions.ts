// Volumes that wait for an administrator's decision, each with the commands that make it.

import { adviceWithPeers } from '../../daemon/apimachinery/balsa/operators.ts';
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import { divergedAdvice, divergedCause, importAdviceFor } from '../../daemon/health/rules/volumes.ts';
import { isReplicated } from '../../daemon/volumes/replication/rules/record.ts';
import { isForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { failedRestoreOf } from '../objects/missing-volumes.ts';
import { oneLine } from '../output/terminal.ts';
import { type PeerLookup, readPeers } from './peers.ts';
import { listVolumes, type VolumeRow, volumeRows } from './volume-rows.ts';

export interface Decision {
  readonly volume: string;
  readonly claim: string;
  readonly message: string;
  /** Pods may work on older files than the cluster has, or cannot start. */
  readonly isFault: boolean;
}

function messageFor(
  { volume, claim, node, path, status, isNodeGone }: VolumeRow,
  peersOf?: PeerLookup,
): string | undefined {
  if (status === 'Leftover')
    return `an interrupted move or restore has left files in ${path} on node ${node}. Delete that directory unless you need them`;
  if (status === 'Diverged') return `${divergedCause(node)}. ${divergedAdvice(volume, node)}`;
  if (!isNodeGone || !['Bound', 'Missing'].includes(status)) return undefined;

  const [namespace = '', name = ''] = claim.split('/');
  const application = peersOf?.({ namespace, claim: name, node });
  return application === undefined
    ? `its node ${node} is not in the cluster. Restore its backup: balsactl volume restore --from-node ${node} --to <node>`
    : `its node ${node} is not in the cluster; ${adviceWithPeers(application)}`;
}

export async function decisionsOf(
  client: ControlClient,
  rows: readonly VolumeRow[],
  volumes: readonly PersistentVolume[],
): Promise<Decision[]> {
  const peersOf = rows.some(({ isNodeGone }) => isNodeGone) ? await readPeers(client) : undefined;
  return rows.flatMap((row) => {
    const volume = volumes.find(({ metadata }) => metadata.name === row.volume);
    const awaited = volume && row.reclaimPolicy !== '' ? importAdviceFor(volume) : undefined;
    // A replicated volume has a better way out than its backup, which replication.ts shows.
    // A released volume has no claim to restore.
    const isExplained =
      row.isNodeGone && volume !== undefined && (isReplicated(volume) || volume.status?.phase === 'Released');
    const advice = awaited ?? (isExplained ? undefined : messageFor(row, peersOf));
    if (advice === undefined) return [];
    const message = [advice, (volume && failedRestoreOf(volume)) ?? []].flat().join('. ');
    return {
      volume: row.volume,
      claim: row.claim,
      message,
      isFault: row.status === 'Diverged' || awaited !== undefined,
    };
  });
}

/** None for a user who may not list volumes and nodes. */
export async function openDecisions(client: ControlClient): Promise<Decision[]> {
  try {
    const volumes = await listVolumes(client);
    return volumes.length === 0 ? [] : await decisionsOf(client, await volumeRows(client, volumes), volumes);
  } catch (error) {
    if (isForbidden(error)) return [];
    throw error;
  }
}

export const printDecisions = (decisions: readonly Decision[]): string =>
  decisions
    .map(({ volume, claim, message }) => `\nThe volume ${claim ? `of ${claim}` : volume}: ${oneLine(message)}\n`)
    .join('');
