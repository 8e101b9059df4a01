import { execFileSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cached } from '../../scripts/lib/cache.ts';
import { condaEnvironment } from '../../scripts/lib/conda.ts';
import { installOnHost, unpackPackages } from '../../scripts/lib/debian.ts';

/** Returns the directory that holds `node` and `npm` of a major version. */
export const nodeDirectory = (major: number): string => join(condaEnvironment([`nodejs=${major}`]), 'bin');

const unstablePrograms = [
  'usr/bin/containerd',
  'usr/bin/containerd-shim-runc-v2',
  'usr/bin/ctr',
  'usr/sbin/runc',
  'usr/sbin/haproxy',
];

/** Returns a directory with containerd 2, runc and HAProxy 3 of Debian unstable, which load that suite's libraries. */
export function unstableDirectory(): string {
  const system = unpackPackages({ suite: 'sid', packages: ['containerd', 'runc', 'haproxy'], withDependencies: true });
  return cached('unstable-programs', system, (draft) => {
    installOnHost(['patchelf']);
    const triplet = execFileSync('gcc', ['-print-multiarch'], { encoding: 'utf8' }).trim();
    const libraries = join(system, 'usr/lib', triplet);
    for (const path of unstablePrograms) {
      const program = join(draft, basename(path));
      copyFileSync(join(system, path), program);
      const headers = execFileSync('readelf', ['--program-headers', program], { encoding: 'utf8' });
      const loader = /interpreter: (\S+)\]/.exec(headers)?.[1];
      if (loader === undefined) continue;
      execFileSync('patchelf', ['--force-rpath', '--set-rpath', libraries, program]);
      execFileSync('patchelf', ['--set-interpreter', join(libraries, basename(loader)), program]);
    }
  });
}
