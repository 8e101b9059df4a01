import { persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { localPathOf } from '../../../daemon/volumes/directories/rules/volume.ts';
import { readUsages } from '../../cluster/volume-usage.ts';
import { formatBytes } from '../../output/columns.ts';
import type { Cause } from '../explanation.ts';
import type { Facts } from '../facts.ts';

const maxVolumesShown = 3;

/** Adds a node's largest local-path volumes to the finding that its disk is full. Evictions do not shrink them. */
export function withLargestVolumes(finding: Cause, node: string, facts: Facts): Cause {
  const volumes = (facts.thorough ? facts.list(persistentvolumes, { quiet: true }) : undefined)?.flatMap((volume) => {
    const place = localPathOf(volume);
    return place?.node === node ? [{ place, ...volume.spec }] : [];
  });
  if (!volumes?.length) return finding;
  const places = volumes.map(({ place }) => place);
  const usages = facts.attempt({
    what: `the usage of the volumes on ${node}`,
    run: (client) => readUsages(client, places),
    outcome: ({ problems }) => problems[0],
  });
  const largest = volumes
    .map((volume) => ({ ...volume, usedBytes: usages?.of(volume.place).usedBytes ?? 0 }))
    .filter(({ usedBytes }) => usedBytes > 0)
    .sort((a, b) => b.usedBytes - a.usedBytes)
    .slice(0, maxVolumesShown)
    .map(({ place, claimRef, capacity, usedBytes }) => {
      const owner = claimRef ? `claim ${claimRef.namespace}/${claimRef.name}` : `volume ${place.volume}`;
      return `${owner} uses ${formatBytes(usedBytes)}; its size is ${capacity?.['storage']}`;
    });
  return {
    ...finding,
    evidence: [...(finding.evidence ?? []), ...largest],
    next: 'free disk space on the node, or move a volume away with balsactl volume move; evictions free no volume',
    command: 'balsactl volume list',
  };
}
