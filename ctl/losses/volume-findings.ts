// What `balsactl why` says of a local-path volume whose data is lost or at risk.
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import { rated } from '../../daemon/health/rules/levels.ts';
import { isMissing, localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { copyLine, replicationHealth, verdictText } from '../../daemon/volumes/replication/rules/health.ts';
import { nodesIn, type Objects } from './known-objects.ts';

/** The command only lists: whoever follows it without reading must not give up the data. */
export function checkMissingVolume(volume: PersistentVolume) {
  if (!isMissing(volume)) return undefined;
  return {
    ...rated('VolumeMissing'),
    summary: `node ${localPathOf(volume)?.node} does not find the volume's data`,
    evidence: [volume.status?.message ?? ''],
    next: 'mount its disk or put its directory back, and the node goes on by itself; see what else is missing',
    command: 'balsactl volume list',
  } as const;
}

export function checkReplication(volume: PersistentVolume, { facts }: { readonly facts: Objects }) {
  const health = replicationHealth(volume, nodesIn(facts));
  if (health === undefined) return undefined;
  return {
    ...rated(`VolumeReplication/${health.state}`),
    summary: `the volume ${verdictText(health)}`,
    evidence: health.copies.map(copyLine),
    next: health.next,
    isUsable: health.state !== 'Paused' && health.state !== 'Waiting',
  } as const;
}
