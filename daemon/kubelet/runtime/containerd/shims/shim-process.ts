// What the kernel and containerd's bundles say about a shim. Only runc's shim is known: others may work in other ways.
// containerd 1.6 to 2.3: a bundle has the files `init.pid`, and `bootstrap.json` or `address`.
import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ifMissing } from '../../../../lib/errors.ts';
import {
  cgroupsOf,
  childrenOf,
  commandLineOf,
  isInOurPidNamespace,
  isRunning,
  signalProcess,
  statOf,
  threadStatesOf,
} from '../../../../lib/processes.ts';

export interface ShimEndpoint {
  /** The path of its socket. */
  readonly address: string;
  /** The version of the task API that it serves. */
  readonly version: number;
}

export interface Shim extends ShimEndpoint {
  readonly pid: number;
  /** Tells the shim from a later process with the same pid. */
  readonly startTime: string;
}

/** The directory with a bundle for each sandbox and container of the containerd behind `socket`. */
const bundlesOf = (socket: string): string => join(dirname(socket), 'state/io.containerd.runtime.v2.task/k8s.io');

function readBundleFile(socket: string, id: string, name: string): string {
  try {
    return readFileSync(join(bundlesOf(socket), id, name), 'utf8');
  } catch (error) {
    return ifMissing('')(error);
  }
}

/** Returns the IDs of the sandboxes and containers that have a bundle. */
export function bundleIds(socket: string): string[] {
  try {
    return readdirSync(bundlesOf(socket)).filter((name) => !name.startsWith('.'));
  } catch (error) {
    return ifMissing([])(error);
  }
}

export function isSandboxBundle(socket: string, id: string): boolean {
  const { annotations } = JSON.parse(readBundleFile(socket, id, 'config.json') || '{}') as {
    annotations?: Record<string, string>;
  };
  return annotations?.['io.kubernetes.cri.container-type'] === 'sandbox';
}

/** Returns the first process of a sandbox or container, unless its pid is free or has been used again. */
export function initProcessOf(socket: string, id: string): number | undefined {
  const pid = Number(readBundleFile(socket, id, 'init.pid'));
  if (!(pid > 0)) return undefined;
  // A zombie waits for a shim that does not collect it, and has left its cgroups.
  return statOf(pid)?.state === 'Z' || cgroupsOf(pid).includes(id) ? pid : undefined;
}

/** Returns where the shim of a sandbox or container is called, also after its processes have ended. */
export function endpointOf(socket: string, id: string): ShimEndpoint | undefined {
  const bootstrap = JSON.parse(readBundleFile(socket, id, 'bootstrap.json') || '{}') as Partial<ShimEndpoint>;
  const { address = readBundleFile(socket, id, 'address'), version = 2 } = bootstrap;
  const path = /^unix:\/\/(\/.*)/.exec(address)?.[1];
  return path === undefined ? undefined : { address: path, version };
}

/** Returns the shim that runs a sandbox or container of the containerd behind `socket`. */
export function shimOf(socket: string, id: string): Shim | undefined {
  const init = initProcessOf(socket, id);
  const pid = init && statOf(init)?.parent;
  if (!pid || !isInOurPidNamespace(pid)) return undefined;

  const startTime = statOf(pid)?.startTime;
  const words = commandLineOf(pid);
  const isOurs =
    basename(words[0] ?? '') === 'containerd-shim-runc-v2' && words[words.indexOf('-address') + 1] === socket;
  if (!isOurs || startTime === undefined) return undefined;

  const endpoint = endpointOf(socket, id);
  return endpoint && { pid, startTime, ...endpoint };
}

export const isSameShim = (a: Shim, b: Shim): boolean => a.pid === b.pid && a.startTime === b.startTime;

/** `stopped`: by a signal. A shim under a debugger counts as running. */
export function stateOf({ pid, startTime }: Shim): 'running' | 'stopped' | 'ended' {
  const stat = statOf(pid);
  if (stat?.startTime !== startTime || stat.state === 'Z' || stat.state === 'X') return 'ended';
  return stat.state === 'T' ? 'stopped' : 'running';
}

/**
 * Whether a shim has nothing to wait for but itself. A thread that waits for a CPU is runnable, and one that waits for a
 * disk or for swap sleeps uninterruptibly. While runc or crun works, the shim has a child in its own cgroups, whereas
 * containers are in others.
 */
export function isIdle({ pid }: Shim): boolean {
  if (!threadStatesOf(pid).every((state) => state === 'S')) return false;
  const own = cgroupsOf(pid);
  return !childrenOf(pid).some((child) => isRunning(child) && cgroupsOf(child) === own);
}

export function killShim(shim: Shim): void {
  if (stateOf(shim) !== 'ended') signalProcess(shim.pid, 'SIGKILL');
}
