import { execFile } from 'node:child_process';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

export const projectRoot = join(import.meta.dirname, '../..');

/** npm runs scripts in the project's root, whichever directory the user is in. */
export const usersPath = (path: string): string => resolve(process.env['INIT_CWD'] ?? '', path);

/** Runs a program in the project's root and returns its output. Rejects with what it wrote to standard error. */
export async function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { cwd: projectRoot, env: { ...process.env, LC_ALL: 'C', ...env }, maxBuffer: 1 << 28 };
  return (await promisify(execFile)(program, args, options)).stdout;
}
