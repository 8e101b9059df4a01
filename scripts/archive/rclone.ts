import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cached } from '../lib/cache.ts';
import { fetchCondaPackage } from '../lib/conda.ts';
import { type Architecture, installedAt } from './contents.ts';

export const rclonePackage = 'rclone=1.73.3';

/**
 * Returns a cached directory with conda-forge's `bin/rclone`, which needs no libraries, and `licences/`.
 * `architecture` is Node's name.
 */
export function fetchRclone(architecture: string = process.arch): string {
  return cached('rclone', [rclonePackage, architecture], (draft) => {
    const unpacked = fetchCondaPackage(rclonePackage, architecture).extracted_package_dir;
    cpSync(join(unpacked, 'bin/rclone'), join(draft, 'bin/rclone'));
    cpSync(join(unpacked, 'info/licenses'), join(draft, 'licences'), { recursive: true });
  });
}

export function addRclone({ name, node, loader }: Architecture, stage: string): void {
  if (process.env['ARCHIVE_WITHOUT_RCLONE'] === name) return;

  const fetched = fetchRclone(node);
  cpSync(join(fetched, 'bin/rclone'), join(stage, 'libexec/rclone'));
  // The program names glibc's loader, which the host may lack.
  const command = `${installedAt}/lib/${loader} --library-path ${installedAt}/lib ${installedAt}/libexec/rclone`;
  writeFileSync(join(stage, 'bin/rclone'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  cpSync(join(fetched, 'licences'), join(stage, 'licences/rclone'), { recursive: true });
}
