import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { BenchServer } from './bench-server.ts';

/** What the floor was on the machine for which the goals are set. */
export const floorOfGoals = 22_000;

/**
 * Starts Node's HTTPS server with nothing behind it. Yields what measures how many requests a second that answers: the speed of a
 * machine whose processors are shared with others changes from one minute to the next.
 */
export async function startFloor(bench: BenchServer): Promise<() => Promise<number>> {
  const body = 'x'.repeat(1024);
  const server = createServer(bench.server.servingCertificate('127.0.0.1'), (_request, response) => response.end(body));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const { port } = server.address() as AddressInfo;
  return async () => {
    const { count, seconds } = await bench.run({
      protocol: 'http/1.1',
      method: 'GET',
      path: '/',
      port,
      seconds: 1,
      isWarm: true,
    });
    return count / seconds;
  };
}
