import { cached } from '../../../scripts/lib/cache.ts';
import { projectRoot } from '../../../scripts/lib/project-files.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { sh } from '../../harness/commands.ts';
import type { Programs } from '../../harness/test-node.ts';
import { programsOf, type Release } from '../../stacks/release.ts';

/** Makes programs load the addons beside their bundles, which use the host's RocksDB, instead of the shipped stack's. */
export function withOwnAddons({ balsad, balsactl }: Programs): Programs {
  const env = ['env', '-u', 'BALSA_NATIVE_DIR'];
  return { balsad: [...env, ...balsad], balsactl: [...env, ...balsactl] };
}

/** Returns a release's bundles and addons, on the Node.js, containerd and CNI plugins of the other sides. */
export function releasePrograms(release: Release): Programs {
  const { balsad, balsactl } = programsOf(release);
  return withOwnAddons({
    balsad: [process.execPath, ...nodeOptions, ...balsad.slice(1)],
    balsactl: [process.execPath, ...balsactl.slice(1)],
  });
}

/** Returns a cached directory with a release's sources, and this checkout's packages and generated types. */
export const releaseSources = ({ commit }: Release): string =>
  cached(`sources-${commit}`, projectRoot, (draft) =>
    sh(
      `git archive ${commit} daemon test/bench package.json tsconfig.json | tar -xC ${draft}
      ln -s $PWD/node_modules $PWD/proto ${draft}; cp -rn daemon/apimachinery/types ${draft}/daemon/apimachinery`,
      projectRoot,
    ),
  );
