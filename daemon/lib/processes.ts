import { readdirSync, readFileSync } from 'node:fs';
import { pollUntil } from './retry.ts';

const killTimeoutMs = 10_000;

const hasEnded = (error: unknown): boolean => ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '');

function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch (error) {
    if (hasEnded(error)) return '';
    throw error;
  }
}

/** Empty for a process that has ended. */
export const commandLineOf = (pid: number): string[] => readProc(pid, 'cmdline').split('\0').slice(0, -1);

/** False for a zombie too, which has closed its files. */
export const isRunning = (pid: number): boolean => /\) [^ZX] [^)]*$/.test(readProc(pid, 'stat'));

export interface ProcessStat {
  /** One letter, as `ps` shows it. */
  readonly state: string;
  readonly parent: number;
  /** The pid of the process that has started the session. */
  readonly session: number;
  /** Differs between two processes that had the same pid. */
  readonly startTime: string;
}

function parseStat(text: string): ProcessStat | undefined {
  // The fields follow the program's name, which may hold any character.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, parent, session, startTime] = [fields[0], fields[1], fields[3], fields[19]];
  return state && startTime ? { state, parent: Number(parent), session: Number(session), startTime } : undefined;
}

/** Undefined for a process that has ended and been collected. */
export const statOf = (pid: number): ProcessStat | undefined => parseStat(readProc(pid, 'stat'));

export function threadStatesOf(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).flatMap((id) => parseStat(readProc(pid, `task/${id}/stat`))?.state ?? []);
  } catch (error) {
    if (hasEnded(error)) return [];
    throw error;
  }
}

const allProcesses = (): number[] => readdirSync('/proc').map(Number).filter(Number.isInteger);

export const childrenOf = (parent: number): number[] => allProcesses().filter((pid) => statOf(pid)?.parent === parent);

/** The lines that name the process's cgroups. */
export const cgroupsOf = (pid: number): string => readProc(pid, 'cgroup');

/** As `NAME=value`. */
export const environmentOf = (pid: number): string[] => readProc(pid, 'environ').split('\0').slice(0, -1);

/** False for a process in a container, which has a second pid there. */
export const isInOurPidNamespace = (pid: number): boolean => !/^NSpid:\t\d+\t/m.test(readProc(pid, 'status'));

/** Passes over containers: reading a command line blocks for as long as its process waits for a page from a hung share. */
export const processesWith = (matches: (commandLine: readonly string[]) => boolean): number[] =>
  allProcesses().filter((pid) => isInOurPidNamespace(pid) && matches(commandLineOf(pid)));

/** For each process, the lines that name its cgroups. */
export const cgroupsInUse = (): string[] => allProcesses().map(cgroupsOf);

/** Sends a signal to a process that may have ended. */
export function signalProcess(pid: number, signal: NodeJS.Signals | number): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (!hasEnded(error)) throw error;
  }
}

/** Returns whether the processes, which need not be our children, have ended within the time. */
export function waitForExit(pids: readonly number[], timeoutMs: number): Promise<boolean> {
  return pollUntil(() => !pids.some(isRunning), { intervalMs: 10, timeoutMs });
}

export async function killProcesses(pids: readonly number[]): Promise<void> {
  for (const pid of pids) signalProcess(pid, 'SIGKILL');
  if (!(await waitForExit(pids, killTimeoutMs)))
    throw new Error(`SIGKILL has not ended the processes ${pids.join(', ')}`);
}
