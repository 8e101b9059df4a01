import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cached } from '../../scripts/lib/cache.ts';
import { rocksdbMajor } from '../../scripts/prerequisites.mjs';
import type { Programs } from '../harness/test-node.ts';

/** Release 0.1.0, which wrote format 1. It builds on Debian 12 and runs on Node 20 only. */
export const firstRelease = '968ef53';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** Returns the programs of a released commit, built from this repository's history and cached. */
export function programsOf(commit: string, node: string): Programs {
  const dist = cached(`release-${commit}`, rocksdbMajor(), (draft) => {
    const tree = join(draft, 'tree');
    mkdirSync(tree);
    execFileSync('tar', ['-xC', tree], {
      input: execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 1 << 30 }),
    });
    const env = {
      ...process.env,
      PATH: `${join(node, '..')}:${process.env['PATH']}`.replace('/usr/lib/ccache:', ''),
      CCACHE_BASEDIR: tree,
    };
    const build = "(await import('./scripts/setup.mjs')).setup(['build'])";
    execFileSync(node, ['--input-type=module', '-e', build], { cwd: tree, env, stdio: ['ignore', 2, 2] });
    cpSync(join(tree, 'dist'), draft, { recursive: true });
    cpSync(join(tree, 'package.json'), join(draft, 'package.json'));
    rmSync(tree, { recursive: true });
  });
  return { balsad: [node, join(dist, 'balsad.js')], balsactl: [node, join(dist, 'balsactl.js')] };
}
