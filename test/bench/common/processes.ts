import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { stopProcess } from '../../harness/commands.ts';
import { unlessGone } from '../../harness/files.ts';

export function residentMebibytes(pid: number): number {
  const kibibytes = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  if (kibibytes === undefined) throw new Error(`process ${pid} has ended`);
  return Number(kibibytes) / 1024;
}

/** Returns /proc/PID/`name`, or undefined if the process has ended. */
export function procFile(pid: number, name: string): string | undefined {
  return unlessGone(() => readFileSync(`/proc/${pid}/${name}`, 'utf8'));
}

/** Returns the fields of /proc/PID/stat that follow the command's name. */
function statFields(pid: number): string[] | undefined {
  const text = procFile(pid, 'stat');
  return text?.slice(text.lastIndexOf(')') + 2).split(' ');
}

/** PSS: a page that several processes share counts for each in part. */
export const proportionalMebibytes = (pid: number): number =>
  Number(/^Pss:\s+(\d+)/m.exec(procFile(pid, 'smaps_rollup') ?? '')?.[1] ?? 0) / 1024;

/** Returns the resident memory that no file backs, and that the kernel therefore cannot give to pods. */
export const anonymousMebibytes = (pid: number): number =>
  Number(/^RssAnon:\s+(\d+)/m.exec(procFile(pid, 'status') ?? '')?.[1] ?? 0) / 1024;

/** Returns the time that all cores have worked, kernel threads and interrupts included. */
export function machineCpuSeconds(): number {
  const [, user, nice, system, , , irq, softirq] = readFileSync('/proc/stat', 'utf8').split(/\s+/);
  return [user, nice, system, irq, softirq].reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

export const commandOf = (pid: number): string | undefined => procFile(pid, 'comm')?.trim();

/** Returns the CPU time of a process and of its children that have ended. */
export function cpuSeconds(pid: number): number {
  const ticks = statFields(pid)?.slice(11, 15) ?? [];
  return ticks.reduce((sum, field) => sum + Number(field), 0) / 100;
}

/** Returns the first version number that `program --version` prints. */
export function versionOf(program: string): string {
  return /\d+\.\d+(\.\d+)?/.exec(execFileSync(program, ['--version'], { encoding: 'utf8' }))?.[0] ?? 'unknown';
}

export interface ServerProcess {
  readonly pid: number;
  /** The end of its log. */
  tail(): string;
  stop(): Promise<void>;
}

/** Runs a server until it is stopped or this process ends, with its log in `directory`. */
export async function startServer(
  program: string,
  args: readonly string[],
  directory: string,
  name = basename(program),
): Promise<ServerProcess> {
  const logPath = join(directory, `${name}.log`);
  const log = openSync(logPath, 'w');
  const child = spawn(program, args, { stdio: ['ignore', log, log] });
  closeSync(log);
  await once(child, 'spawn');
  const kill = (): boolean => child.kill('SIGKILL');
  process.once('exit', kill);
  child.once('exit', () => process.off('exit', kill));
  return {
    pid: child.pid!,
    tail: () => `--- ${name} ---\n${readFileSync(logPath, 'utf8').slice(-1500)}`,
    stop: () => stopProcess(child),
  };
}
