// The releases of ansible-core that the playbooks are tested with. They come from PyPI, which has all of them.
import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachePath } from '../../../scripts/lib/cache.ts';
import { condaEnvironment } from '../../../scripts/lib/conda.ts';

export interface AnsibleRelease {
  readonly version: string;
  /** A Python on which this release runs. */
  readonly python: string;
}

export const releases = {
  /** The first release of ansible-core. */
  oldest: { version: '2.11.12', python: '3.9' },
  /** The first whose modules run on Debian 13's Python. */
  oldestForDebian13: { version: '2.13.13', python: '3.9' },
  newest: { version: '2.22.1', python: '3.13' },
} satisfies Record<string, AnsibleRelease>;

/** Returns the directory that has a release's `ansible-playbook`. */
export function fetchAnsible({ version, python }: AnsibleRelease): string {
  // A virtual environment has its own path written into it, so it is made in place and marked when complete.
  const prefix = cachePath('ansible', [version, python]);
  const programs = join(prefix, 'bin');
  const complete = join(prefix, '.complete');
  if (existsSync(complete)) return programs;

  const interpreter = join(condaEnvironment([`python=${python}`, 'pip']), 'bin/python3');
  process.stderr.write(`balsa: fetching ansible-core ${version} from PyPI\n`);
  execFileSync(interpreter, ['-m', 'venv', '--clear', prefix]);
  const install = ['install', '--quiet', '--disable-pip-version-check', `ansible-core==${version}`];
  execFileSync(join(programs, 'pip'), install);
  writeFileSync(complete, '');
  return programs;
}
