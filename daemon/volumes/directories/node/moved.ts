import { basename, dirname, join } from 'node:path';
import type { LocalPath } from '../rules/volume.ts';
import { defaultVolumesDirectory } from './directories.ts';
import { inspectVolume, type VolumeOnDisk, whyMissing } from './identity.ts';

export interface FoundVolume extends VolumeOnDisk {
  /** The data directory's own directory of volumes, if the volume is there instead of at its path. */
  readonly movedTo?: string;
}

/** Inspects a volume's path, and the data directory too: a PersistentVolume keeps its path when that directory is moved. */
export async function findVolume(
  dataDir: string,
  local: LocalPath,
  generation: number,
  signal?: AbortSignal,
): Promise<FoundVolume> {
  const found = await inspectVolume(local, signal);
  const movedTo = defaultVolumesDirectory(dataDir);
  if (whyMissing(found, generation) === undefined || dirname(local.path) === movedTo) return found;
  const moved = await inspectVolume({ ...local, path: join(movedTo, basename(local.path)) }, signal);
  return whyMissing(moved, generation) === undefined ? { ...found, movedTo } : found;
}
