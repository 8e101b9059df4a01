import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** The newest that conda-forge has built. */
export const originalVersion = '1.34.3';
const packages = [`kubernetes-server=${originalVersion}`, `kubernetes-client=${originalVersion}`, 'kubernetes-helm=4'];

/**
 * The path of one of Kubernetes' own programs, or of Helm: in the directory `BALSA_KUBERNETES_BIN`, or else installed with micromamba
 * below `node_modules` of the working directory. Undefined where there is neither.
 */
export function findProgram(name: string): string | undefined {
  const given = process.env['BALSA_KUBERNETES_BIN'];
  const prefix = resolve('node_modules/.cache/balsa/kubernetes');
  const path = join(given ?? join(prefix, 'bin'), name);
  if (given === undefined && !existsSync(path)) {
    console.error(`installing ${packages.join(', ')} with micromamba`);
    spawnSync('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', ...packages], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  }
  return existsSync(path) ? path : undefined;
}

export function programPath(name: string): string {
  const path = findProgram(name);
  if (path !== undefined) return path;
  throw new Error(`${name} is missing: install micromamba, or set BALSA_KUBERNETES_BIN to a directory that has it`);
}

export interface Program {
  /** All that it has printed. */
  log(): string;
  stop(): Promise<void>;
}

/** Runs a program until it is stopped or this process ends, with its log in `directory`. */
export function startProgram(name: string, args: readonly string[], directory: string): Program {
  const logPath = join(directory, `${name}.log`);
  const file = openSync(logPath, 'w');
  const child = spawn(programPath(name), args, { stdio: ['ignore', file, file] });
  closeSync(file);
  const ended = once(child, 'exit');
  process.once('exit', () => child.kill('SIGKILL'));
  return {
    log: () => readFileSync(logPath, 'utf8'),
    async stop() {
      child.kill('SIGKILL');
      await ended;
    },
  };
}
