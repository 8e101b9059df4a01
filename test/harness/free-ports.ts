import { createServer, type ListenOptions, type Server } from 'node:net';

// Below the range from which the kernel picks ports: no `listen(0)` and no outgoing connection takes one before the test listens on it.
const firstPort = 20_000;
const lastPort = 29_999;

/** Returns undefined when the address is taken. */
function tryListen(options: ListenOptions): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer().unref();
    server.once('error', (error: NodeJS.ErrnoException) =>
      error.code === 'EADDRINUSE' ? resolve(undefined) : reject(error),
    );
    server.listen(options, () => resolve(server));
  });
}

/** Returns ports of loopback that nobody listens on, and that no other call gets, in any process, while this process lives. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = firstPort; ports.length < count; port++) {
    if (port > lastPort) throw new Error(`fewer than ${count} of the ports ${firstPort} to ${lastPort} are free`);
    // An abstract socket is the claim; it goes with the process.
    if ((await tryListen({ path: `\0balsa-test-port-${port}` })) === undefined) continue;
    const probe = await tryListen({ host: '127.0.0.1', port });
    if (probe === undefined) continue;
    await new Promise((resolve) => probe.close(resolve));
    ports.push(port);
  }
  return ports;
}
