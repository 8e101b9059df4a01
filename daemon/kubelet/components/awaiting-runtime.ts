// The kubelet of a node whose container runtime is down at the start. It keeps the Node NotReady and touches no pod.
import type { ComponentTable } from '../../lib/components/component.ts';
import { every } from '../../lib/periodic.ts';
import { checkRuntime } from '../runtime/runtime-check.ts';
import type { Runtime } from './runtime.ts';
import { type KubeletComponentContext, type KubeletEnv, type KubeletParts, kubeletComponents } from './table.ts';

const pollIntervalMs = 1000;

function awaitRuntime(_: unknown, { options, metrics, logger, onStop }: KubeletComponentContext): Runtime {
  const { host, restart } = options;
  const cri = host.connectRuntime(metrics.runtimeCalled);
  onStop(() => cri.close());
  const polls = every(pollIntervalMs, { logger }, () => checkRuntime(cri).then(restart, () => {}));
  onStop(() => void polls.stop());
  return {
    cri,
    version: { version: '', runtimeName: '', runtimeVersion: '', runtimeApiVersion: '' },
    metrics,
    socket: host.runtimeSocket,
    containerdStore: undefined,
    cgroups: host.cgroups(undefined),
    layers: undefined,
    imageStore: undefined,
    imageDirectories: async () => [],
  };
}

/** The rows that keep the Node and its Lease. */
const nodeRows = ['events', 'pods', 'node', 'pod-sources', 'registration', 'lease'];

const kept = Object.entries(kubeletComponents).map(([name, row]) => [
  name,
  nodeRows.includes(name) ? row : { ...row, enabled: () => false },
]);

export const awaitingComponents: ComponentTable<KubeletParts, KubeletEnv> = {
  ...Object.fromEntries(kept),
  runtime: { start: awaitRuntime },
};
