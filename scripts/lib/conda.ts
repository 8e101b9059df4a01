import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachePath } from './cache.ts';

/** Returns the prefix of a cached conda-forge environment with `packages`, such as `nodejs=24`. */
export function condaEnvironment(packages: readonly string[], platform?: string): string {
  // An environment has its own path written into it, so it is made in place and marked when complete.
  const prefix = cachePath('conda', [packages, platform]);
  const complete = join(prefix, '.complete');
  if (existsSync(complete)) return prefix;
  if (spawnSync('micromamba', ['--version']).error !== undefined)
    throw new Error(`micromamba is needed to fetch ${packages.join(', ')} from conda-forge: put it on PATH`);
  process.stderr.write(`balsa: fetching ${packages.join(', ')} from conda-forge\n`);
  rmSync(prefix, { recursive: true, force: true });
  const target = platform === undefined ? [] : ['--platform', platform];
  execFileSync('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', ...target, ...packages], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  writeFileSync(complete, '');
  return prefix;
}
