// The options of cluster.ts and cluster-scale.ts.
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { Options } from '../common/options.ts';
import { sized } from '../common/size.ts';
import type { Load } from './run-load.ts';

/** Creates the directory of `--profile`. */
export function profileDirectory(given: string | undefined): string | undefined {
  if (given === undefined) return undefined;
  mkdirSync(given, { recursive: true });
  return resolve(given);
}

export function clusterOptions(args?: readonly string[]) {
  const options = new Options(
    [
      'only',
      'nodes',
      'deployments',
      'replicas',
      'runs',
      'large-nodes',
      'large-deployments',
      'limit',
      'tree',
      'profile',
    ],
    args,
  );
  const pods = sized(3000, 6);
  const setUp = { tree: options.text('tree'), profileDirectory: profileDirectory(options.text('profile')) };
  const shapes = options.counts('replicas', sized([3, 20, 50], [3])).map(
    (replicas): Load => ({
      nodes: options.count('nodes', sized(300, 5)),
      deployments: options.count('deployments', Math.ceil(pods / replicas)),
      replicas,
      lastPhase: 'down',
      limitSeconds: options.count('limit', 1800),
      ...setUp,
    }),
  );
  const large: Load = {
    ...shapes.at(-1)!,
    nodes: options.count('large-nodes', sized(5000, 20)),
    deployments: options.count('large-deployments', sized(3000, 10)),
    lastPhase: 'up',
    isLarge: true,
  };
  const [usual, all] = [
    ['balsa', 'kubernetes', 'release', 'tenfold'],
    ['balsa', 'kubernetes', 'release', 'tenfold', 'large'],
  ] as const;
  const sizesLarge = (options.text('large-nodes') ?? options.text('large-deployments')) !== undefined;
  return {
    parts: options.choices('only', all, sizesLarge ? all : usual),
    runCount: options.count('runs', 1),
    shapes,
    large,
  };
}

export function clusterScaleOptions(args?: readonly string[]) {
  const options = new Options(
    [
      ...(['only', 'sizes', 'failover-nodes', 'rollout-nodes', 'rest-nodes', 'memory-pods'] as const),
      ...(['rest', 'probe-ms', 'limit', 'tree', 'profile'] as const),
    ],
    args,
  );
  const usual = ['agent', 'failover', 'rollout', 'rest', 'memory', 'etcd', 'ladder', 'kubernetes'] as const;
  const sizes = [...new Set(options.counts('sizes', sized([100, 200, 400, 1000, 2000], [5, 10])))].sort(
    (a, b) => a - b,
  );
  return {
    parts: options.choices('only', [...usual, 'policy', 'release'], usual),
    sizes,
    failoverNodes: options.count('failover-nodes', sizes[0]!),
    rolloutNodes: options.count('rollout-nodes', sizes[0]!),
    restNodes: options.count('rest-nodes', sizes[0]!),
    memoryPods: options.count('memory-pods', sized(10_000, 100)),
    restSeconds: options.count('rest', sized(60, 1)),
    setUp: {
      probeMs: options.count('probe-ms', 500),
      limitSeconds: options.count('limit', 900),
      tree: options.text('tree'),
      profileDirectory: profileDirectory(options.text('profile')),
    },
  };
}
