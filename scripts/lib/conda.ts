import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cachePath } from './cache.ts';

function createEnvironment(prefix: string, packages: readonly string[], flags: readonly string[]): void {
  if (spawnSync('micromamba', ['--version']).error !== undefined)
    throw new Error(`micromamba is needed to fetch ${packages.join(', ')} from conda-forge: put it on PATH`);
  process.stderr.write(`balsa: fetching ${packages.join(', ')} from conda-forge\n`);
  rmSync(prefix, { recursive: true, force: true });
  execFileSync('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', ...flags, ...packages], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

/** Returns the prefix of a cached conda-forge environment with `packages`, such as `nodejs=24`. */
export function condaEnvironment(packages: readonly string[], platform?: string): string {
  // An environment has its own path written into it, so it is made in place and marked when complete.
  const prefix = cachePath('conda', [packages, platform]);
  const complete = join(prefix, '.complete');
  if (existsSync(complete)) return prefix;
  createEnvironment(prefix, packages, platform === undefined ? [] : ['--platform', platform]);
  writeFileSync(complete, '');
  return prefix;
}

/** A file of `conda-meta/`. */
export interface CondaRecord {
  readonly name: string;
  readonly version: string;
  readonly build: string;
  readonly license: string;
  /** micromamba has checked the download against it. */
  readonly sha256: string;
  /** The files as they were built, in micromamba's cache. Those of an environment have its path written into them. */
  readonly extracted_package_dir: string;
}

/** Downloads one package without its dependencies. `architecture` is Node's name. */
export function fetchCondaPackage(spec: string, architecture: string): CondaRecord {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-conda-'));
  const scratch = temporary.path;
  const platform = architecture === 'arm64' ? 'linux-aarch64' : 'linux-64';
  createEnvironment(join(scratch, 'prefix'), [spec], ['--no-deps', '--platform', platform]);
  const records = join(scratch, 'prefix/conda-meta');
  const record = readdirSync(records).find((name) => name.endsWith('.json'))!;
  return JSON.parse(readFileSync(join(records, record), 'utf8'));
}
