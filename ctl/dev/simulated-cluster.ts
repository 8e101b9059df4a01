import { closeSync, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { launchCluster } from '../../sdk/test-cluster/launch.ts';
import { checkOptions } from '../../sdk/test-cluster/options.ts';
import { isListening, stopThroughSocket } from '../../sdk/test-cluster/stop-socket.ts';
import type { ClusterState, Shape } from './state.ts';

const directoryOf = (state: ClusterState): string => join(state.directory, 'simulated');
const logOf = (state: ClusterState): string => join(state.directory, 'log');

/** The cluster of `balsa/testing`, left running. */
export const simulatedCluster = {
  async start(state: ClusterState, { nodes, disable }: Shape, signal: AbortSignal): Promise<string> {
    const options = checkOptions({ nodes, disable, config: { logLevel: 'warn' } });
    const request = { ...options, name: `balsa-${state.name}`, directory: directoryOf(state), isDetached: true };
    const log = openSync(logOf(state), 'a');
    const { child, ready } = launchCluster(request, log);
    closeSync(log);
    signal.addEventListener('abort', () => child.kill('SIGKILL'));
    const { kubeconfig } = await ready;
    child.disconnect();
    child.unref();
    return kubeconfig;
  },
  owns: (state: ClusterState): boolean => existsSync(logOf(state)),
  isRunning: (state: ClusterState): Promise<boolean> => isListening(directoryOf(state)),
  stop: (state: ClusterState): Promise<void> => stopThroughSocket(directoryOf(state)),
};
