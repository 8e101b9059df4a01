// What a cluster loses with a node, besides the volumes that it has PersistentVolumes for.

import type { RemoveNodeStep } from '../../../proto/generated/balsa/control/v1/nodes.ts';
import { type DepartureLoss, drainLosses, hostPathLosses } from '../../apimachinery/balsa/pod-losses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { errorMessage } from '../../lib/errors.ts';
import { orphansOf } from '../../volumes/directories/rules/volume.ts';
import { trashAnnotation } from '../../volumes/trash/rules/trash.ts';
import { podsToEvict } from '../drain/node-obstacles.ts';
import type { NodeImageAccess, OnlyImage } from '../drain/only-images.ts';
import { retryOnSlowStore } from '../store-retry.ts';

/** A node writes what it reports, so it could report any number. */
const maxNamed = 20;
const maxTargetsTried = 3;

const named = (names: readonly string[]): string =>
  `${names.slice(0, maxNamed).join(', ')}${names.length > maxNamed ? `, and ${names.length - maxNamed} more` : ''}`;

function orphanLosses(node: Node): DepartureLoss[] {
  let paths: string[];
  try {
    paths = orphansOf(node).map(({ path }) => path);
  } catch {
    paths = ['its report of them is damaged'];
  }
  const text = `these orphaned volumes and copies stay on its disk: ${named(paths)}`;
  return paths.length === 0 ? [] : [{ text, flag: '--leave-volumes' }];
}

function trashLosses({ metadata }: Node): DepartureLoss[] {
  const text = 'the files in its trash can no longer be restored: see balsactl volume trash -A';
  return metadata.annotations?.[trashAnnotation] ? [{ text, flag: '--leave-volumes' }] : [];
}

export async function fileLosses(client: ApiClient, name: string, node: Node | undefined): Promise<DepartureLoss[]> {
  const evicted = await retryOnSlowStore(() => podsToEvict(client, name));
  return [
    ...drainLosses(evicted),
    ...hostPathLosses(evicted),
    ...(node ? [...orphanLosses(node), ...trashLosses(node)] : []),
  ];
}

export const repositoryLoss = (directory: string): DepartureLoss => ({
  text: `the backups that it has made are on its own disk, because ${directory} is no network share: copy them first`,
  flag: '--yes',
});

export function imageLosses(images: readonly OnlyImage[]): DepartureLoss[] {
  const names = named(images.map(({ name }) => name));
  const text = `no other node has these imported images: ${names}. To keep them, load them with balsactl image import`;
  return images.length === 0 ? [] : [{ text, flag: '--yes' }];
}

/** Yields what it does, and returns the images that no node has taken. */
export async function* copyImages(
  access: NodeImageAccess,
  from: string,
  images: readonly OnlyImage[],
  signal: AbortSignal,
): AsyncGenerator<RemoveNodeStep, OnlyImage[]> {
  const uncopied = new Set(images);
  for (const image of images)
    for (const to of image.targets.slice(0, maxTargetsTried)) {
      yield { text: `copying the image ${image.name}, which only it has, to ${to}`, isWaiting: true, flag: '' };
      try {
        await access.copy({ name: image.name, ids: image.ids, from, to }, signal);
        uncopied.delete(image);
        break;
      } catch (error) {
        signal.throwIfAborted();
        yield { text: `the copy failed: ${errorMessage(error).slice(0, 300)}`, isWaiting: true, flag: '' };
      }
    }
  return [...uncopied];
}
