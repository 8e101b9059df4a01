// Calls a shim over its own socket, in containerd's protocol ttrpc.
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { within } from '../../../../lib/bounded-wait.ts';
import type { Shim } from './shim-process.ts';
import { requestFrame } from './ttrpc.ts';

/** `no-socket`: nothing listens at the shim's address. `failed` says nothing about the shim. */
export type PingResult = 'answered' | 'no-socket' | 'failed';

/** Waits for as long as the shim takes, unless `signal` is aborted. Never rejects. */
export function pingShim(shim: Shim, signal: AbortSignal): Promise<PingResult> {
  return new Promise((resolve) => {
    const socket = connect({ path: shim.address, signal });
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code === 'ENOENT' || code === 'ECONNREFUSED' ? 'no-socket' : 'failed'),
    );
    socket.on('close', () => resolve('failed'));
    socket.on('data', () => {
      resolve('answered');
      socket.destroy();
    });
    // `Connect` changes nothing, but needs the lock that all other calls need. containerd makes the same call when it starts.
    socket.write(requestFrame(shim, 'Connect'));
  });
}

/** Returns the result of a ping, or `silent` if there is none in time. */
export async function resultWithin(ms: number, ping: Promise<PingResult>): Promise<PingResult | 'silent'> {
  // If balsad itself was held up, its timers fire before it reads the answer that came meanwhile.
  return (await within(ms, ping)) ?? Promise.race([ping, nextTurn('silent' as const)]);
}

export async function pingWithin(ms: number, shim: Shim): Promise<PingResult | 'silent'> {
  const done = new AbortController();
  return resultWithin(ms, pingShim(shim, done.signal)).finally(() => done.abort());
}
