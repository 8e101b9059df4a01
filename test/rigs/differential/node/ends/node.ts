import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodes } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scope } from '../../../../bench/common/clean-up.ts';
import { hostPaths, type Lab, type Side, startLab } from '../lab.ts';
import { startLogind } from './logind.ts';

export interface EndsNode extends Lab {
  /** The kubelet's directory, a small file system of its own. */
  readonly root: string;
  readonly manifests: string;
  /** Crosses the threshold of eviction. */
  fillDisk(): void;
  /** False: the kubelet does not listen yet. */
  announceShutdown(): boolean;
}

const diskMebibytes = 32;
const ballastMebibytes = 20;
const manifests = `${hostPaths}/manifests`;

const settings = {
  kubelet: {
    staticPodPath: manifests,
    evictionMaxPodGracePeriod: 1000,
    shutdownGracePeriod: '3000s',
    shutdownGracePeriodCriticalPods: '1000s',
    volumeStatsAggPeriod: '5s',
  },
  balsa: [
    `--pod-manifest-path=${manifests}`,
    '--eviction-max-pod-grace-period=1000',
    '--shutdown-grace-period=3000s',
    '--shutdown-grace-period-critical-pods=1000s',
  ],
};

/** A node has one kind: where both are crossed, upstream goes by either. */
const thresholds = {
  hard: { kubelet: { evictionHard: { 'nodefs.available': '50%' } }, balsa: ['--eviction-hard=nodefs.available<50%'] },
  soft: {
    kubelet: { evictionSoft: { 'nodefs.available': '50%' }, evictionSoftGracePeriod: { 'nodefs.available': '1s' } },
    balsa: [
      '--eviction-hard=',
      '--eviction-soft=nodefs.available<50%',
      '--eviction-soft-grace-period=nodefs.available=1s',
    ],
  },
};

export type Threshold = keyof typeof thresholds;

/** Starts a node whose kubelet has every reason to end a pod switched on. */
export async function startEndsNode(scope: Scope, side: Side, threshold: Threshold): Promise<EndsNode> {
  let root = '';
  let announceShutdown = (): boolean => false;
  const lab = await startLab(scope, side, {
    async prepare(host) {
      root = join(host.dataDir, 'kubelet');
      for (const directory of [root, manifests]) mkdirSync(directory, { recursive: true });
      execFileSync('mount', ['-t', 'tmpfs', '-o', `mode=755,size=${diskMebibytes}m`, 'ends', root]);
      announceShutdown = await startLogind(scope, host.directory);
      const { kubelet, balsa } = thresholds[threshold];
      return { kubelet: { ...settings.kubelet, ...kubelet }, balsa: [...settings.balsa, ...balsa] };
    },
  });
  const name = lab.node.metadata.name!;
  await lab.client.patch(nodes, { name }, { metadata: { labels: { suitable: 'yes' } } }, { type: 'merge' });
  return {
    ...lab,
    root,
    manifests,
    announceShutdown,
    fillDisk: () => writeFileSync(join(root, 'ballast'), Buffer.alloc(ballastMebibytes * 2 ** 20)),
  };
}
