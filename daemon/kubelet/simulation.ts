import type { Pod } from '../apimachinery/types/core-v1.ts';
import type { Machine } from './node/host-facts.ts';
import type { NodeUsage } from './server/node-usage.ts';

/** Given to the kubelet of a test cluster's node. It then takes no facts from its host, and changes only its data directory. */
export interface Simulation {
  readonly machine: Machine;
  usage(): NodeUsage;
  /** Returns what to run for a pod of the API: a pod without the volumes, probes and hooks that need a real host. */
  podToRun(pod: Pod): Pod;
  /** The API no longer has the pod with this uid. */
  forget(uid: string): void;
  /** Calls `listener` when a container has exited, so that the kubelet need not wait for its next poll. */
  onExit(listener: () => void): void;
}
