import { existsSync } from 'node:fs';
import { warnOfLosses } from '../../losses/report.ts';
import { type OutputFlags, tell } from '../../output/output.ts';
import { writeExport } from '../export-file.ts';
import type { ReadCluster } from './read-cluster.ts';

export interface ExportFlags extends OutputFlags {
  readonly skipUnreadable?: boolean;
}

/** `balsactl migrate export`. */
export function exportCluster({ exported, unread }: ReadCluster, file: string, flags: ExportFlags): void {
  const gaps = unread.map(({ name, cause }) => `  ${name}: ${cause}\n`).join('');
  if (gaps !== '' && !flags.skipUnreadable)
    throw new Error(
      `nothing was written, because the old cluster did not give:\n${gaps}Repair or delete those, or leave them behind with --skip-unreadable`,
    );
  if (gaps !== '') process.stderr.write(`left behind:\n${gaps}`);
  if (existsSync(file)) warnOfLosses([`this replaces the file ${file}`]);
  writeExport(file, exported);
  const { source, settings, resources } = exported;
  const objects = resources.reduce((sum, resource) => sum + resource.objects.length, 0);
  tell(flags, `wrote ${objects} objects to ${file}. It holds the cluster's Secrets`, {
    file,
    objects,
    source,
    settings,
  });
}
