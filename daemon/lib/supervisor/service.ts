import { existsSync, readFileSync, rmSync } from 'node:fs';
import {
  commandLineOf,
  isInOurPidNamespace,
  killProcesses,
  processesWith,
  signalProcess,
  waitForExit,
} from '../processes.ts';

/** How to recognize and stop the processes of a program that outlives balsad. */
export interface Service {
  readonly name: string;
  /** Must match what every earlier release has started, too. A pid alone proves nothing, as the kernel reuses it. */
  readonly matches: (commandLine: readonly string[]) => boolean;
  readonly pidFile?: string;
  /** Without it, or after its timeout, the processes are killed. */
  readonly gracefulStop?: { readonly signal: NodeJS.Signals; readonly timeoutMs: number };
}

/** A node in a container on this host has the same command lines. */
const belongsTo = (service: Service, pid: number): boolean =>
  isInOurPidNamespace(pid) && service.matches(commandLineOf(pid));

/** Includes those that were replaced and still drain. */
export const processesOf = (service: Service): number[] => processesWith(service.matches);

/** Returns the pid in the pid file, if that process is still the service's. */
export function recordedPid(service: Service): number | undefined {
  const { pidFile } = service;
  const pid = pidFile !== undefined && existsSync(pidFile) ? Number(readFileSync(pidFile, 'utf8')) : 0;
  return Number.isInteger(pid) && pid > 1 && belongsTo(service, pid) ? pid : undefined;
}

/** Ends all processes of a service, whichever balsad started them. */
export async function stopService(service: Service): Promise<void> {
  const { gracefulStop, pidFile } = service;
  const pids = processesOf(service);
  if (gracefulStop !== undefined) {
    for (const pid of pids) signalProcess(pid, gracefulStop.signal);
    await waitForExit(pids, gracefulStop.timeoutMs);
  }
  await killProcesses(pids.filter((pid) => belongsTo(service, pid)));
  if (pidFile !== undefined) rmSync(pidFile, { force: true });
}
