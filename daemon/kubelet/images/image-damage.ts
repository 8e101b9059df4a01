// Compares containerd's records of an image with its files. The author of an image chooses its content, but cannot make
// the two disagree, so only a disagreement counts as damage.
import { createHash } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';
import { messagePatterns } from '../message-patterns.ts';
import type { ContainerdClient } from './containerd-client.ts';
import { type Descriptor, partsOf } from './image-parts.ts';
import { pauseImage } from './local-images.ts';

interface Layers {
  readonly hasLayerDirectories: boolean;
  readonly topLayerLabel: string;
  layerDirectories(layer: string): Promise<string[]>;
}

class DamageError extends Error {}

/** A larger manifest or config is not checked. */
const maxBlobBytes = 2 << 20;
/** File systems differ in the space that they count for an empty directory. */
const emptyLayerSlackBytes = 64 << 10;
/** containerd has answered, and could not do it. A timeout or a lost connection says nothing about its files. */
const refusals = ['Unknown', 'NotFound', 'AlreadyExists', 'InvalidArgument', 'FailedPrecondition'] as const;
const damagedPathCodes = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EIO'];

function showsDamage(error: unknown): boolean {
  if (error instanceof DamageError) return true;
  if (damagedPathCodes.includes((error as NodeJS.ErrnoException).code ?? '')) return true;

  const isRefused = refusals.some((code) => isRuntimeError(error, code));
  return isRefused && !messagePatterns.ownCall.hostShortage.test(errorMessage(error));
}

/** Checks the image's index, manifest and config against their digests. Returns its top layer, if that is known. */
async function checkBlobs(client: ContainerdClient, target: Descriptor): Promise<string | undefined> {
  const recorded = new Set((await client.blobs()).map(({ digest }) => digest));
  const parts = await partsOf(target, async (digest) => {
    // An index can name blobs that were never pulled.
    if (!recorded.has(digest)) return undefined;

    const blob = await client.readBlob(digest, maxBlobBytes);
    if (blob === undefined) throw new DamageError(`the blob ${digest} has no file`);
    if (blob.length >= maxBlobBytes) return undefined;

    const [algorithm = '', expected] = digest.split(':');
    if (createHash(algorithm).update(blob).digest('hex') !== expected)
      throw new DamageError(`the blob ${digest} does not match its digest`);
    return blob;
  });
  return parts?.topLayer;
}

/** Takes a snapshot of an unpacked image, as for a container, and checks its layers. Returns their directories. */
async function checkLayers(client: ContainerdClient, layers: Layers, topLayer: string): Promise<string[]> {
  const unpacked = (await client.snapshots()).filter(({ isLayer }) => isLayer);
  const parents = new Map(unpacked.map(({ key, parent }) => [key, parent]));
  if (!parents.has(topLayer)) {
    const wasUnpacked = (await client.blobs()).some(({ labels }) => labels[layers.topLayerLabel] === topLayer);
    if (wasUnpacked) throw new DamageError(`the snapshotter has lost its record of the layer ${topLayer}`);
    return [];
  }

  const directories = await layers.layerDirectories(topLayer);
  let layer = topLayer;
  for (const directory of directories) {
    if ((await readdir(directory)).length === 0) {
      const emptyBytes = (await stat(directory)).blocks * 512 + emptyLayerSlackBytes;
      if ((await client.snapshotBytes(layer)) > emptyBytes) throw new DamageError(`${directory} has lost its files`);
    }
    layer = parents.get(layer) ?? layer;
  }
  return directories;
}

async function checkImage(client: ContainerdClient, layers: Layers, image: string): Promise<void> {
  const target = await client.imageTarget(image);
  if (target === undefined) return;

  const topLayer = await checkBlobs(client, target);
  if (image !== pauseImage) {
    // Other snapshotters copy or mount the image's files for a snapshot, which the image's author could make fail.
    if (topLayer !== undefined && layers.hasLayerDirectories) await checkLayers(client, layers, topLayer);
    return;
  }

  if (topLayer === undefined) throw new DamageError('the pause image has lost its manifest or config');
  const [directory] = await checkLayers(client, layers, topLayer);
  if (directory === undefined) return;
  const program = await stat(join(directory, 'pause')).catch(ifMissing(undefined));
  if (!program?.size) throw new DamageError('the pause image has lost its program');
}

/** Describes the damage to an image, given by name or ID, if there is any. Rejects if the check cannot tell. */
export async function findImageDamage(
  client: ContainerdClient,
  layers: Layers,
  image: string,
): Promise<string | undefined> {
  try {
    // An image that is removed during the check looks damaged, but only once.
    await checkImage(client, layers, image).catch(() => checkImage(client, layers, image));
    return undefined;
  } catch (error) {
    if (showsDamage(error)) return errorMessage(error);
    throw error;
  }
}
