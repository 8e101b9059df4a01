// Balsa's agent and kube-proxy, timed from outside: a Service counts as written when a connection to it reaches its endpoint.

import { spawn } from 'node:child_process';
import { on, once } from 'node:events';
import { createServer, type Server as Listener, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { type Scope, withCleanUp } from '../common/clean-up.ts';
import { startKubeProxy } from '../common/kubernetes-node.ts';
import { figure } from '../common/markdown.ts';
import { sized } from '../common/size.ts';
import { type Server, Testbed } from '../common/testbed.ts';
import { processesOf, totalCpuSeconds, usageOver } from '../common/usage.ts';
import type { Order } from './caller.ts';
import { clusterIpOf, createServices, endpointPort, liveEndpoints, setEndpoints } from './services.ts';

export type Side = 'balsa' | 'kube-proxy';

const timeoutMs = 600_000;
const changes = sized(9, 1);
/** A slow side is given three changes, and more only while they have taken less than this. */
const changesBudgetMs = 20_000;

function startCaller(scope: Scope, host: TestNode): (order: Order) => Promise<unknown> {
  const program = join(import.meta.dirname, 'caller.ts');
  const child = spawn(...host.namespace.enter([process.execPath, ...process.execArgv, program]), {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  scope.teardown(() => void child.kill('SIGKILL'));
  return (order) => {
    child.send(order);
    return once(child, 'message', { signal: AbortSignal.timeout(timeoutMs) });
  };
}

/** Runs `cause` and returns the milliseconds until a connection arrives at one of `addresses`. */
async function timeUntilReached(listener: Listener, addresses: readonly string[], cause: () => Promise<unknown>) {
  const began = performance.now();
  const arrival = async (): Promise<number> => {
    for await (const [socket] of on(listener, 'connection', { signal: AbortSignal.timeout(timeoutMs) }))
      if (addresses.includes((socket as Socket).localAddress ?? '')) break;
    return performance.now() - began;
  };
  return (await Promise.all([arrival(), cause()]))[0];
}

interface Subject {
  readonly host: TestNode;
  start(): Promise<unknown>;
}

async function measure(scope: Scope, { host, start }: Subject, server: Server, listener: Listener, count: number) {
  const rows = new Map<string, number>();
  const address = clusterIpOf(count - 1);
  const order = startCaller(scope, host);
  const isQuiet = async (): Promise<boolean> => (await usageOver(0.5, processesOf(host).agent)).percentOfCore < 10;
  const time = async (endpoints: readonly string[], cause: () => Promise<unknown>): Promise<number> => {
    await order({ address });
    const milliseconds = await timeUntilReached(listener, endpoints, cause);
    await order({});
    await eventually(`${host.name} is quiet`, isQuiet, timeoutMs, 0);
    return milliseconds;
  };
  await setEndpoints(server.client, count - 1, liveEndpoints[0]);
  const written = await time(liveEndpoints[0], start);
  rows.set(`from the process's start until ${figure(count)} Services are written, s`, written / 1000);
  rows.set('CPU s until it is quiet', totalCpuSeconds(processesOf(host).agent));

  const times: number[] = [];
  const hasTime = (): boolean => times.length < 3 || times.reduce((sum, ms) => sum + ms) < changesBudgetMs;
  while (times.length < changes && hasTime()) {
    const next = liveEndpoints[(times.length + 1) % 2]!;
    times.push(await time(next, () => setEndpoints(server.client, count - 1, next)));
  }
  console.error(`${host.name}: changes took ${times.map(figure).join(', ')} ms`);
  rows.set('from the API write until one is changed, ms', times.sort((a, b) => a - b)[times.length >> 1]!);
  rows.set('resident MiB', (await usageOver(0, processesOf(host).agent)).mebibytes);
  return rows;
}

/** Returns each side's figures by the row's title. Both read the same Services from one server, one after the other. */
export async function measureAgents(scope: Scope, sides: readonly Side[], count: number) {
  const testbed = new Testbed(scope);
  const server = await testbed.startServer();
  const listener = createServer((socket) => socket.on('error', () => socket.destroy()).resume());
  await once(listener.listen(endpointPort, '0.0.0.0'), 'listening');
  scope.teardown(() => void listener.close());

  // Both start on a node that is registered already and has none of the Services in its kernel.
  const prepare: Record<Side, (host: TestNode) => Promise<Subject>> = {
    async balsa(host) {
      await host.start(undefined, server.joinFlags);
      await host.stop();
      return { host, start: () => host.start(timeoutMs) };
    },
    async 'kube-proxy'(host) {
      const addresses = [{ type: 'InternalIP', address: host.namespace.address }];
      await server.client.create(nodes, { metadata: { name: host.name }, status: { addresses } });
      return { host, start: () => startKubeProxy(host, server) };
    },
  };
  const subjects = new Map<Side, Subject>();
  for (const side of sides) subjects.set(side, await prepare[side](testbed.host(side)));
  await createServices(server.client, count);
  await delay(sized(3000, 0));

  const results = new Map<Side, Map<string, number>>();
  for (const [side, subject] of subjects) {
    results.set(side, await withCleanUp((scope) => measure(scope, subject, server, listener, count)));
    await subject.host.stop();
  }
  return results;
}
