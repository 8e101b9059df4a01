import { existsSync, statfsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Backup } from '../../daemon/volumes/backups/restic/backups.ts';
import { stagingDirectoryOf } from '../../daemon/volumes/operations/rules/operation.ts';
import { formatBytes } from '../output/columns.ts';
import type { VolumePlan } from './volume-plan.ts';

const nearestExisting = (path: string): string => (existsSync(path) ? path : nearestExisting(dirname(path)));

/**
 * Throws unless each file system has free space for the backups that go to it. A backup that an earlier command has
 * begun to fetch is left out.
 */
export async function requireFreeSpace(
  plans: readonly VolumePlan[],
  bytesOf: (backup: Backup) => Promise<number>,
): Promise<void> {
  const needs = new Map<number, { directory: string; bytes: number }>();
  for (const { action, operation, backup } of plans) {
    if (action !== 'restore' || operation === undefined || existsSync(stagingDirectoryOf(operation))) continue;
    const directory = nearestExisting(operation.target.path);
    const { dev } = statSync(directory);
    needs.set(dev, { directory, bytes: (needs.get(dev)?.bytes ?? 0) + (await bytesOf(backup!)) });
  }
  for (const { directory, bytes } of needs.values()) {
    const { bavail, bsize } = statfsSync(directory);
    if (bytes > bavail * bsize)
      throw new Error(
        `the volumes need ${formatBytes(bytes)} in ${directory}, which has ${formatBytes(bavail * bsize)}: nothing was changed. Free some space, or add --volumes none and restore them on another node`,
      );
  }
}
