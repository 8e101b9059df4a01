// The archive's rclone is conda-forge's, because Debian builds its newer one without Azure's storage.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { addCondaFile, fetchCondaProgram } from './conda-packages.ts';
import { type Architecture, installedAt } from './contents.ts';

/** Returns a cached directory with `bin/rclone`, which needs no libraries. */
export const fetchRclone = (): string => fetchCondaProgram('rclone');

export function addRclone({ name, node, loader }: Architecture, stage: string): void {
  if (process.env['ARCHIVE_WITHOUT_RCLONE'] === name) return;

  addCondaFile(fetchCondaProgram('rclone', node), 'bin/rclone', stage, 'libexec/rclone');
  // The program names glibc's loader, which the host may lack.
  const command = `${installedAt}/lib/${loader} --library-path ${installedAt}/lib ${installedAt}/libexec/rclone`;
  writeFileSync(join(stage, 'bin/rclone'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
}
