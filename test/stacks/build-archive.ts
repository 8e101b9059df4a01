import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

/** Builds the archive into `out` as a user does, and returns its path. */
export async function buildArchive(architecture: string, out: string): Promise<string> {
  const args = ['--import=tsx', 'scripts/archive/main.ts', '--arch', architecture, '--out', out];
  const cwd = fileURLToPath(new URL('../..', import.meta.url));
  return (await promisify(execFile)(process.execPath, args, { cwd })).stdout.trim();
}
