import { closeSync, openSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { commandLineOf, killProcesses } from '../../daemon/lib/processes.ts';
import { launchCluster, processArgument } from '../../sdk/test-cluster/launch.ts';
import { checkOptions } from '../../sdk/test-cluster/options.ts';
import type { ClusterState } from './state.ts';

const directoryOf = (state: ClusterState): string => join(state.directory, 'simulated');

/** By its command line: a remembered process id may be another program's by now. */
function processesOf(state: ClusterState): number[] {
  const isOwn = (pid: number): boolean =>
    statSync(`/proc/${pid}`, { throwIfNoEntry: false })?.uid === process.geteuid?.();
  return readdirSync('/proc')
    .map(Number)
    .filter(
      (pid) => Number.isInteger(pid) && isOwn(pid) && commandLineOf(pid).at(-1) === processArgument(directoryOf(state)),
    );
}

/** The cluster of `balsa/testing`, left running. */
export const simulatedCluster = {
  async start(state: ClusterState, nodes: number, signal: AbortSignal): Promise<string> {
    const options = checkOptions({ nodes, config: { logLevel: 'warn' } });
    const request = { ...options, name: `balsa-${state.name}`, directory: directoryOf(state), isDetached: true };
    const log = openSync(join(state.directory, 'log'), 'a');
    const { child, ready } = launchCluster(request, log);
    closeSync(log);
    signal.addEventListener('abort', () => child.kill('SIGKILL'));
    const { kubeconfig } = await ready;
    child.disconnect();
    child.unref();
    return kubeconfig;
  },
  isRunning: (state: ClusterState): boolean => processesOf(state).length > 0,
  stop: (state: ClusterState): Promise<void> => killProcesses(processesOf(state)),
};
