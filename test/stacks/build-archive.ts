import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Builds the archive into `out` as a user does, and returns its path. */
export async function buildArchive(architecture: string, out: string): Promise<string> {
  const args = ['--import=tsx', 'scripts/archive/main.ts', '--arch', architecture, '--out', out];
  const cwd = join(import.meta.dirname, '../..');
  return (await promisify(execFile)(process.execPath, args, { cwd })).stdout.trim();
}
