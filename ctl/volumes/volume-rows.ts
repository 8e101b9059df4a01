import type { Node, PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { statusOfOrphan } from '../../daemon/health/rules/volumes.ts';
import { tryParseReport } from '../../daemon/lib/report-shape.ts';
import { nodeMatchesVolume } from '../../daemon/volumes/directories/rules/node-match.ts';
import {
  directoriesShape,
  isMissing,
  localPathOf,
  type Orphan,
  orphansAnnotation,
  orphansOf,
  parseDirectoryName,
  usesDirectory,
} from '../../daemon/volumes/directories/rules/volume.ts';
import { leftoversAnnotation, operationOf } from '../../daemon/volumes/operations/rules/operation.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { exitCodes } from '../command-line/exit-codes.ts';

export interface VolumeRow extends Orphan {
  /** The phase of its PersistentVolume, or `Missing`; for another directory, see `statusOfOrphan`. */
  readonly status: string;
  readonly claim: string;
  readonly reclaimPolicy: string;
  /** The cluster has no Node of that name, and no operation is taking the volume elsewhere. */
  readonly isNodeGone?: true;
}

export const listVolumes = (client: ControlClient): Promise<readonly PersistentVolume[]> =>
  apiOf(client).items(resources.persistentvolumes);

function reportedOrphans(node: Node): Orphan[] {
  try {
    return orphansOf(node);
  } catch (error) {
    process.stderr.write(`Warning: node ${node.metadata.name}: ${orphansAnnotation}: ${(error as Error).message}\n`);
    return [];
  }
}

/** The names are `<volume>.<operation>`. */
const leftoversOf = ({ metadata }: Node): Orphan[] =>
  (tryParseReport(metadata.annotations?.[leftoversAnnotation], directoriesShape) ?? []).flatMap((path) => {
    const [, volume] = /\/(pvc-[a-z0-9-]+)\.[a-z0-9-]+$/.exec(path) ?? [];
    return volume === undefined ? [] : { volume, node: metadata.name ?? '', path };
  });

/** The directory has held the volume, which is now on another node. */
export const isSecondCopy = ({ status }: VolumeRow): boolean => ['Superseded', 'Diverged'].includes(status);

export const volumeRows = async (client: ControlClient, volumes: readonly PersistentVolume[]): Promise<VolumeRow[]> =>
  rowsOf(volumes, await apiOf(client).items(resources.nodes));

/** Without `nodes`, only the directories of PersistentVolumes. */
export function rowsOf(volumes: readonly PersistentVolume[], nodes: readonly Node[] | undefined): VolumeRow[] {
  const owned = volumes.flatMap((volume) => {
    const local = localPathOf(volume);
    if (local === undefined) return [];
    const { claimRef, persistentVolumeReclaimPolicy: reclaimPolicy = '' } = volume.spec;
    const claim = claimRef === undefined ? '' : `${claimRef.namespace}/${claimRef.name}`;
    const status = isMissing(volume) ? 'Missing' : (volume.status?.phase ?? 'Pending');
    const operation = operationOf(volume);
    const { node } = operation?.target ?? local;
    const gone = nodes?.every(({ metadata }) => metadata.name !== node) && { isNodeGone: true as const };
    return [{ ...(operation?.type === 'Import' ? operation.target : local), ...gone, status, claim, reclaimPolicy }];
  });
  const orphans = (nodes ?? [])
    .flatMap((node) =>
      reportedOrphans(node).filter(
        ({ path }) => !volumes.some((volume) => usesDirectory(volume, path) && nodeMatchesVolume(node, volume)),
      ),
    )
    .map((local) => {
      const claim = parseDirectoryName(local.path)?.claim;
      const status = statusOfOrphan(
        local,
        volumes.find(({ metadata }) => metadata.name === local.volume),
      );
      return { ...local, status, claim: `${claim?.namespace}/${claim?.name}`, reclaimPolicy: '' };
    });
  const leftovers = (nodes ?? []).flatMap(leftoversOf).map((local) => {
    const claim = owned.find(({ volume }) => volume === local.volume)?.claim ?? '';
    return { ...local, status: 'Leftover', claim, reclaimPolicy: '' };
  });
  return [...owned, ...orphans, ...leftovers];
}

export function notFound(name: string): void {
  process.stderr.write(`balsactl: no local-path volume ${name}\nhint: balsactl volume list\n`);
  process.exitCode = exitCodes.notFound;
}
