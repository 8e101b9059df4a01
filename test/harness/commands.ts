import { type ChildProcess, execFile, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { signalProcess } from '../../daemon/lib/processes.ts';

export interface CommandResult {
  /** -1 if the program did not start, or a signal or the timeout ended it. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Ends a child's input. It may have ended before it has read any; its exit code then tells. */
export function feed({ stdin }: ChildProcess, input: string | Buffer | undefined): void {
  stdin?.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
  });
  stdin?.end(input);
}

/** Runs a program whose failure is a result for the test to judge. Never throws. */
export function runCommand(
  program: string,
  args: readonly string[],
  {
    input,
    ...options
  }: {
    input?: string | Buffer;
    cwd?: string;
    timeout?: number;
    env?: NodeJS.ProcessEnv;
    signal?: AbortSignal;
    killSignal?: NodeJS.Signals;
  } = {},
): Promise<CommandResult> {
  return new Promise((resolve) => {
    const child = execFile(program, args, { maxBuffer: 64 << 20, ...options }, (error, stdout, stderr) => {
      if (error === null) resolve({ code: 0, stdout, stderr });
      else if (typeof error.code === 'number') resolve({ code: error.code, stdout, stderr });
      else resolve({ code: -1, stdout, stderr: stderr || error.message });
    });
    feed(child, input);
  });
}

/** Returns the output of a command that has succeeded. A failure throws with what it said. */
export function outputOf(command: string, { code, stdout, stderr }: CommandResult): string {
  if (code !== 0) throw new Error(`${command}: exit ${code}\n${stdout}${stderr}`);
  return stdout;
}

/** Runs a shell script and returns its output. The first command that fails throws. */
export const sh = (script: string, cwd?: string): string =>
  execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });

/** Runs this program, which is `file`, again as the last words of `wrapper`. Returns its exit code. */
export function runAgain(file: string, [program, ...args]: readonly string[], variables: NodeJS.ProcessEnv): number {
  const command = [process.execPath, ...process.execArgv, fileURLToPath(file), ...process.argv.slice(2)];
  const env = { ...process.env, ...variables };
  return spawnSync(program!, [...args, ...command], { env, stdio: 'inherit' }).status ?? 1;
}

/** Kills those of the processes that still run, in the given order. */
export function killProcesses(pids: readonly number[], signal: NodeJS.Signals = 'SIGKILL'): void {
  for (const pid of pids) signalProcess(pid, signal);
}

/** Signals a child, unless it has ended, and waits for its end. */
export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child.kill(signal)) await once(child, 'exit');
}
