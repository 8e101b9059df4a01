import { join } from 'node:path';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import type { Programs } from '../../harness/test-node.ts';
import { nodeDirectory } from '../../stacks/programs.ts';
import { programsOf, releases } from '../../stacks/release.ts';

export const baseline = releases.find(({ version }) => version === '0.1.1')!;

/** Returns that release's bundles and addons, on the Node.js, containerd and CNI plugins of the other sides. */
export function baselinePrograms(): Programs {
  const { balsad, balsactl } = programsOf(baseline, join(nodeDirectory(20), 'node'));
  const node = ['env', '-u', 'BALSA_NATIVE_DIR', process.execPath];
  return { balsad: [...node, ...nodeOptions, ...balsad.slice(1)], balsactl: [...node, ...balsactl.slice(1)] };
}
