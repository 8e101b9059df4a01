import { type ChildProcess, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { ClusterAccess, StartReply, StartRequest } from './messages.ts';

export interface ClusterProcess {
  readonly child: ChildProcess;
  readonly ready: Promise<ClusterAccess>;
  /** Resolves with how the process ended, once its files are gone. */
  readonly ended: Promise<string>;
}

/** OpenSSL looks the system's CAs up when it needs one. Parsing a bundle of them would take a tenth of the start. */
const lazyCas = {
  NODE_OPTIONS: '--use-openssl-ca',
  NODE_EXTRA_CA_CERTS: undefined,
  SSL_CERT_FILE: '/dev/null',
  SSL_CERT_DIR: process.env['SSL_CERT_DIR'] ?? '/etc/ssl/certs',
};

/** The last argument of a cluster's process. It only tells the process from others. */
export const processArgument = (directory: string): string => `balsa-test-cluster=${directory}`;

const sources = { 'test-cluster': './process/main.ts', 'envtest-etcd': './envtest/etcd.ts' };

/** Node's arguments for one of the programs, by the name of its bundle. */
export function programArguments(name: keyof typeof sources): string[] {
  const path = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
  // No V8 options: with any, Node cannot use the code cache of its own modules.
  if (!import.meta.url.endsWith('.ts')) return [path(`./${name}.js`)];
  return [`--import=${import.meta.resolve('tsx')}`, path(sources[name])];
}

/**
 * Starts a cluster in a process of its own. There it shares no metrics, timers or error handlers with a test or another cluster,
 * answers while the test blocks, and can clean up after a test that was killed.
 */
export function launchCluster(request: StartRequest, stderr: 'inherit' | number): ClusterProcess {
  // The loaders, debuggers and coverage of a test runner are not meant for the cluster.
  const env = { ...process.env, ...lazyCas, NODE_V8_COVERAGE: '' };
  // In a process group of its own, so that it survives a kill of the test's group.
  const child = spawn(process.execPath, [...programArguments('test-cluster'), processArgument(request.directory)], {
    env,
    detached: true,
    stdio: ['ignore', 'ignore', stderr, 'ipc'],
  });
  const ended = new Promise<string>((resolve) => {
    child.on('error', ({ message }) => resolve(message));
    child.once('exit', (code, signal) => {
      // Any other end has removed the directory, or never made it.
      if (signal !== null) rmSync(request.directory, { recursive: true, force: true });
      resolve(signal === null ? `exit code ${code}` : `signal ${signal}`);
    });
  });
  const reply = new Promise<StartReply>((resolve) => {
    child.once('message', resolve);
    void ended.then((how) => resolve({ error: `its process ended (${how})` }));
  });
  // A failure to send shows as the end of the process.
  child.send?.(request, () => {});
  const ready = reply.then(async (answer) => {
    if ('access' in answer) return answer.access;
    if (child.connected) child.disconnect();
    await ended;
    throw new Error(`the cluster did not start: ${answer.error}`);
  });
  return { child, ready, ended };
}
