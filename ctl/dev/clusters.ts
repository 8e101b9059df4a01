import { existsSync, readFileSync } from 'node:fs';
import { refuseMountsBelow } from '../../daemon/host/mount-table.ts';
import { type ConfirmFlags, confirmLosses, permanent } from '../losses/report.ts';
import { volumeNames } from './real/node.ts';
import { realCluster } from './real/real-cluster.ts';
import { simulatedCluster } from './simulated-cluster.ts';
import { ClusterState, clusterNames, type Shape } from './state.ts';

const isRoot = (): boolean => process.geteuid?.() === 0;
const mayBeReal = (state: ClusterState): boolean =>
  isRoot() && !simulatedCluster.owns(state) && existsSync('/proc/self');
const isRunning = async (state: ClusterState, { real }: Shape): Promise<boolean> =>
  (real ? realCluster : simulatedCluster).isRunning(state);

export const describeShape = ({ nodes, real, disable }: Shape): string =>
  `${nodes} ${real ? 'real' : 'simulated'} node${nodes === 1 ? '' : 's'}${disable ? `, without ${disable.join(', ')}` : ''}`;

/** Whether a cluster has the wanted options. An option that was not given matches any value. */
const isAsWanted = (shape: Shape, wanted: Partial<Shape>): boolean =>
  (['nodes', 'real', 'disable'] as const).every((key) => String(wanted[key] ?? shape[key]) === String(shape[key]));

/** Removes a cluster both as a simulated and as a real one, because a killed start has not recorded its kind. */
async function remove(state: ClusterState): Promise<void> {
  await simulatedCluster.stop(state);
  if (mayBeReal(state)) {
    await realCluster.stop(state);
    await refuseMountsBelow(state.directory);
  }
  state.remove();
}

async function start(state: ClusterState, shape: Shape): Promise<void> {
  const interrupted = new AbortController();
  const interrupt = (): void => interrupted.abort(new Error('interrupted'));
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
  for (const signal of signals) process.on(signal, interrupt);
  try {
    state.create();
    state.markReady(shape, await (shape.real ? realCluster : simulatedCluster).start(state, shape, interrupted.signal));
  } catch (error) {
    await remove(state);
    interrupted.signal.throwIfAborted();
    throw error;
  } finally {
    for (const signal of signals) process.off(signal, interrupt);
  }
}

export interface RunningCluster extends Shape {
  readonly kubeconfig: string;
  readonly kubeconfigPath: string;
}

/** Starts the cluster, unless it runs and is as `wanted` says. */
export async function up(name: string, wanted: Partial<Shape>): Promise<RunningCluster> {
  if (wanted.real && !isRoot())
    throw new Error('--real needs root for namespaces and containers: use sudo, or leave it out for simulated nodes');
  const state = new ClusterState(name);
  return state.locked(async () => {
    const down = `balsactl dev down --name ${name}`;
    let { shape } = state;
    if (shape !== undefined && (await isRunning(state, shape))) {
      if (!isAsWanted(shape, wanted))
        throw new Error(
          `the cluster ${name} is up with ${describeShape(shape)}: use another --name, or end it with ${down}`,
        );
    } else {
      // Some hosts sweep old files out of /var/tmp, and the shape is written only once.
      if (shape?.real || volumeNames(state).length > 0)
        throw new Error(
          `the cluster ${name} has stopped, and its volumes are in ${state.directory}: remove it with ${down}`,
        );
      if (state.exists || wanted.real) await remove(state);
      shape = { nodes: wanted.nodes ?? 1, real: wanted.real ?? false, disable: wanted.disable };
      await start(state, shape);
    }
    const { kubeconfigPath } = state;
    return { ...shape, kubeconfigPath, kubeconfig: readFileSync(kubeconfigPath, 'utf8') };
  });
}

/** Ends the cluster and removes all that it has on this host. Returns whether there was one. */
export function down(name: string, flags: ConfirmFlags): Promise<boolean> {
  const state = new ClusterState(name);
  return state.locked(async () => {
    const existed = state.exists || (mayBeReal(state) && realCluster.isRunning(state));
    const losses = volumeNames(state).map((volume) => permanent(`this deletes all data in the volume ${volume}`));
    await confirmLosses(losses, flags);
    await remove(state);
    return existed;
  });
}

export interface ListedCluster extends Partial<Shape> {
  readonly name: string;
  readonly status: 'running' | 'stopped' | 'incomplete';
  readonly kubeconfigPath: string;
}

export function list(): Promise<ListedCluster[]> {
  const listed = clusterNames().map(async (name): Promise<ListedCluster> => {
    const state = new ClusterState(name);
    const { shape, kubeconfigPath } = state;
    const status = shape === undefined ? 'incomplete' : (await isRunning(state, shape)) ? 'running' : 'stopped';
    return { name, status, ...shape, kubeconfigPath };
  });
  return Promise.all(listed);
}
