// A detached cluster listens on `<pid>.sock` in its directory. A remembered process id alone may be another program's by now.
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { every } from '../../daemon/lib/periodic.ts';
import { signalProcess } from '../../daemon/lib/processes.ts';

/** The path of a socket is limited to 104 bytes on macOS, and to 108 on Linux. */
const maxPathBytes = 100;
const stopTimeoutMs = 5000;
const checkIntervalMs = 2000;

const socketIn = (directory: string): string | undefined =>
  existsSync(directory) ? readdirSync(directory).find((name) => /^\d+\.sock$/.test(name)) : undefined;

export const hasSocket = (directory: string): boolean => socketIn(directory) !== undefined;

/** Ends this process when a client writes to the socket, or when the socket is deleted and none can. */
export async function listenForStop(directory: string): Promise<void> {
  const name = `${process.pid}.sock`;
  process.chdir(directory);
  const server = createServer((socket) => socket.on('error', () => socket.destroy()).on('data', () => process.exit()));
  await once(server.listen(name), 'listening');
  every(checkIntervalMs, {}, () => {
    if (existsSync(join(directory, name))) return;
    // The directory may be a new cluster's by now, so the handlers that remove it must not run.
    process.kill(process.pid, 'SIGKILL');
  });
}

function dial(directory: string, name: string): Socket {
  const path = join(directory, name);
  if (Buffer.byteLength(path) <= maxPathBytes) return connect(path);
  const before = process.cwd();
  process.chdir(directory);
  try {
    return connect({ path: name });
  } finally {
    process.chdir(before);
  }
}

async function reach(directory: string): Promise<{ socket: Socket; pid: number } | undefined> {
  const name = socketIn(directory);
  if (name === undefined) return undefined;
  try {
    const socket = dial(directory, name);
    await once(socket, 'connect');
    return { socket, pid: Number.parseInt(name, 10) };
  } catch (error) {
    if (['ECONNREFUSED', 'ECONNRESET', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? ''))
      return undefined;
    throw error;
  }
}

export async function isListening(directory: string): Promise<boolean> {
  return (await reach(directory))?.socket.destroy() !== undefined;
}

/** Resolves when the cluster's process has ended. One that hangs is killed. */
export async function stopThroughSocket(directory: string): Promise<void> {
  const cluster = await reach(directory);
  if (cluster === undefined) return;
  const timer = setTimeout(() => signalProcess(cluster.pid, 'SIGKILL'), stopTimeoutMs);
  await new Promise((resolve) => cluster.socket.on('error', resolve).on('close', resolve).resume().write('stop'));
  clearTimeout(timer);
}
