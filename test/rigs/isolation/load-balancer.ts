// A TCP load balancer on a host of its own. The servers see its address in place of its clients'.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { defaultApiPort } from '../../../daemon/lib/tls-server-names.ts';
import type { Namespace } from '../../harness/namespace.ts';
import type { Teardown } from '../../harness/test-node.ts';

const script = `
  const servers = process.argv.slice(1);
  let turn = 0;
  net.createServer({ noDelay: true }, (client) => {
    const server = net.connect({ port: ${defaultApiPort}, host: servers[turn++ % servers.length], noDelay: true });
    for (const [from, to] of [[client, server], [server, client]]) from.on('error', () => to.destroy()).pipe(to);
  }).listen(${defaultApiPort}, () => console.log('listening'));`;

export async function startLoadBalancer(t: Teardown, host: Namespace, servers: readonly string[]): Promise<void> {
  const command = host.enter([process.execPath, '-e', script, ...servers]);
  const child = spawn(...command, { stdio: ['ignore', 'pipe', 'inherit'] });
  t.teardown(async () => void child.kill());
  await once(child.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
}

/** Leaves a node only the load balancer as its way to the servers' APIs. Its pods keep the direct way. */
export async function closeDirectWay(node: Namespace, servers: readonly string[]): Promise<void> {
  for (const server of servers)
    await node.exec(`ip rule add iif lo to ${server} ipproto tcp dport 6440-${defaultApiPort} prohibit`.split(' '));
}
