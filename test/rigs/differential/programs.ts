import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { programDirectories } from '../../../daemon/lib/program-path.ts';
import { kubernetesVersion } from '../../../daemon/lib/version.ts';
import { condaEnvironment } from '../../../scripts/lib/conda.ts';

/** Balsa is compared with the release that it follows, in any patch version. */
const release = kubernetesVersion.replace(/\.\d+$/, '');

/** Such as `v1.38.0`. Undefined if the program does not say. */
export function versionOfKubernetes(path: string): string | undefined {
  const args = path.endsWith('/kubectl') ? ['version', '--client'] : ['--version'];
  const { stdout } = spawnSync(path, args, { encoding: 'utf8', timeout: 60_000 });
  return /v\d+\.\d+\.\d+/.exec(stdout ?? '')?.[0];
}

function candidatesFor(name: string): string[] {
  const given = process.env['BALSA_KUBERNETES_BIN'];
  return (given ? [given] : programDirectories()).map((directory) => resolve(directory, name)).filter(existsSync);
}

/** By path. A rig asks for a program at each of its calls. */
const versions = new Map<string, string | undefined>();
const versionAt = (path: string): string | undefined => versions.getOrInsertComputed(path, versionOfKubernetes);

/**
 * The path of a program of the Kubernetes release that Balsa follows: in the directory `BALSA_KUBERNETES_BIN`, or without that
 * variable on the PATH. Neither Debian nor conda-forge has that release.
 */
export const findProgram = (name: string): string | undefined =>
  candidatesFor(name).find((path) => versionAt(path)?.startsWith(`${release}.`));

export function programPath(name: string): string {
  const path = findProgram(name);
  if (path !== undefined) return path;

  const others = candidatesFor(name).map((other) => `; ${other} is of ${versionAt(other) ?? 'an unknown version'}`);
  const advice = 'put it on the PATH, or set BALSA_KUBERNETES_BIN to its directory';
  throw new Error(`${name} of Kubernetes ${release} is missing: ${advice}${others.join('')}`);
}

/** The newest that conda-forge has built. */
const packages = ['kubernetes-server=1.34.3', 'kubernetes-client=1.34.3'];
const wholeRelease = 'kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubeadm kubectl'.split(
  ' ',
);

/**
 * For a test that needs some Kubernetes, such as the source of a migration. The programs are of one release: that in
 * `BALSA_KUBERNETES_BIN` if it is whole, or else conda-forge's, which is fetched if it is not in the cache.
 */
export function programOfAnyRelease(name: string): string {
  const given = process.env['BALSA_KUBERNETES_BIN'];
  const isWhole = given && wholeRelease.every((program) => existsSync(join(given, program)));
  return resolve(isWhole ? given : join(condaEnvironment(packages), 'bin'), name);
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
