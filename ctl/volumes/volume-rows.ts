import {
  isMissing,
  type LocalPath,
  localPathOf,
  orphansAnnotation,
  orphansOf,
  parseDirectoryName,
  usesDirectory,
} from '../../daemon/apimachinery/local-path.ts';
import type { Node, PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import { nodeMatchesVolume } from '../../daemon/apimachinery/volume-match.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { list } from '../objects/objects.ts';

export interface VolumeRow extends LocalPath {
  /** The phase of its PersistentVolume, or `Missing`; `Orphaned` when it has none, and `Split` when that is on another node. */
  readonly status: string;
  readonly claim: string;
  readonly reclaimPolicy: string;
}

export const listVolumes = (client: ControlClient): Promise<readonly PersistentVolume[]> =>
  list<PersistentVolume>(client, { resource: 'persistentvolumes' });

function reportedOrphans(node: Node): LocalPath[] {
  try {
    return orphansOf(node);
  } catch (error) {
    process.stderr.write(`Warning: node ${node.metadata.name}: ${orphansAnnotation}: ${(error as Error).name}\n`);
    return [];
  }
}

export async function volumeRows(client: ControlClient, volumes: readonly PersistentVolume[]): Promise<VolumeRow[]> {
  const owned = volumes.flatMap((volume) => {
    const local = localPathOf(volume);
    if (local === undefined) return [];
    const { claimRef, persistentVolumeReclaimPolicy: reclaimPolicy = '' } = volume.spec;
    const claim = claimRef === undefined ? '' : `${claimRef.namespace}/${claimRef.name}`;
    const status = isMissing(volume) ? 'Missing' : (volume.status?.phase ?? 'Pending');
    return [{ ...local, status, claim, reclaimPolicy }];
  });
  const orphans = (await list<Node>(client, { resource: 'nodes' }))
    .flatMap((node) =>
      reportedOrphans(node).filter(
        ({ path }) => !volumes.some((volume) => usesDirectory(volume, path) && nodeMatchesVolume(node, volume)),
      ),
    )
    .map((local) => {
      const claim = parseDirectoryName(local.path)?.claim;
      const status = owned.some(({ path }) => path === local.path) ? 'Split' : 'Orphaned';
      return { ...local, status, claim: `${claim?.namespace}/${claim?.name}`, reclaimPolicy: '' };
    });
  return [...owned, ...orphans];
}

export function notFound(name: string): void {
  process.stderr.write(`balsactl: no local-path volume ${name}\nhint: balsactl volume list\n`);
  process.exitCode = exitCodes.notFound;
}
