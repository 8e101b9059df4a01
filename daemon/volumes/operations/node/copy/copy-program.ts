import type { Duplex } from 'node:stream';
import { errorMessage } from '../../../../lib/errors.ts';
import { spawnTethered } from '../../../../lib/supervisor/spawn-child.ts';
import type { CommandLine } from '../../../backups/node/reading/private-mount.ts';
import type { PassResult } from '../../rules/copy-pass.ts';

const maxOutputLength = 2000;

/** An error after which the pass can be repeated. Any other error fails the copy. */
export class Interrupted extends Error {}

/** For `catch` at either end of a pass: an error that a repetition may mend becomes the result. */
export const ifInterrupted =
  (stream: Duplex) =>
  (error: unknown): PassResult => {
    const isClosed = (error as NodeJS.ErrnoException | undefined)?.code === 'ERR_STREAM_PREMATURE_CLOSE';
    if (error instanceof Interrupted || error === stream.errored || isClosed)
      return { interruption: errorMessage(error) };
    throw error;
  };

export interface Exit {
  /** The exit code, or null if a signal killed the program. */
  readonly code: number | null;
  /** Only the beginning of each output is kept. */
  readonly stdout: string;
  readonly stderr: string;
}

/** The arguments are `$1` and so on. Names are sorted and compared as bytes. Without TZ, `find` looks at /etc/localtime for each time. */
export const shell = (script: string, ...args: string[]): CommandLine => [
  '/bin/sh',
  '-ec',
  `export LC_ALL=C TZ=UTC0\n${script}`,
  'balsa-copy',
  ...args,
];

/**
 * Runs a program whose descriptor 3 is a socket, of which `connect` gets the other end. Unlike `runProgram`, it settles only when the
 * program and its children have gone, also after an abort: nothing writes any more when the files are removed.
 */
export async function runCopyProgram(
  [program, ...args]: CommandLine,
  signal: AbortSignal,
  connect: (socket: Duplex) => unknown = (socket) => socket.resume(),
): Promise<Exit> {
  signal.throwIfAborted();
  const child = spawnTethered({ program, args });
  const socket = child.stdio[3] as Duplex;
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text: string) => {
      output[name] = (output[name] + text).slice(0, maxOutputLength);
    });
  const kill = (): void => {
    child.stdin?.destroy();
    socket.destroy();
  };
  // A program need not read all that it is sent, and its exit status tells whether it has failed.
  socket.on('error', () => socket.destroy());
  signal.addEventListener('abort', kill);
  try {
    const closed = new Promise<number | null>((resolve, reject) => child.once('close', resolve).once('error', reject));
    const connecting = (async () => connect(socket))();
    connecting.catch(kill);
    const code = await closed;
    signal.throwIfAborted();
    await connecting;
    return { code, ...output };
  } finally {
    signal.removeEventListener('abort', kill);
  }
}

/** A file's name may hold a terminal's control characters. */
export const printable = (text: string): string => text.trim().replace(/\p{Cc}+/gu, ' ');

/** Returns standard output. */
export function succeeded(what: string, { code, stdout, stderr }: Exit): string {
  if (code === null || code > 128) throw new Interrupted(`${what}: the program was killed`);
  if (code !== 0) throw new Error(`${what}: ${printable(stderr) || `exit status ${code}`}`);
  return stdout;
}

/** From "EXIT VALUES" in rsync(1). */
export const rsyncExits = { partial: 23, vanished: 24, interrupted: [10, 12, 13, 14, 19, 20, 30] };

/** Files that vanish or shrink while rsync reads them are a failure only if nothing should be writing. */
export function checkRsync(exit: Exit, tolerated: readonly number[]): void {
  if (tolerated.includes(exit.code ?? -1)) return;
  if ([rsyncExits.partial, ...rsyncExits.interrupted].includes(exit.code ?? -1))
    throw new Interrupted(printable(exit.stderr) || `rsync: exit status ${exit.code}`);
  succeeded('rsync', exit);
}
