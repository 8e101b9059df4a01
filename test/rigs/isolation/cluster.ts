// The rig's hosts: a server that runs pods, an agent, and an agent that is stolen. This process is a fourth host beside them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readPair } from '../../../daemon/cluster/pki/pki.ts';
import { createClusterInCgroups, joinFlags } from '../../harness/cluster.ts';
import type { Namespace } from '../../harness/namespace.ts';
import { isOnOwnHost } from '../../harness/own-host.ts';
import { programsIn, type Teardown, type TestNode } from '../../harness/test-node.ts';
import { helmDirectory } from '../../integration/helm/charts.ts';
import { serveNames, takePlaceOf } from '../mistakes/user-machine.ts';
import { Caller } from './caller.ts';

export interface Cluster {
  readonly server: TestNode;
  readonly agent: TestNode;
  /** Not started before `joinStolenNode`. */
  readonly stolen: TestNode;
  readonly admin: Caller;
  readonly directory: string;
  /** The nodes import the archives that are put here. */
  readonly imagesDirectory: string;
  /** The address of this process. */
  readonly address: string;
  readonly apiAddress: string;
}

/** A name that resolves to 127.0.0.1 on every host. */
export const loopbackName = 'loopback.isolation.test';

export async function startCutOffNodes(t: Teardown, dist: string): Promise<Cluster> {
  if (!isOnOwnHost()) throw new Error("the rig must be cut off from this machine's network: call onOwnHost");
  const directory = mkdtempSync(join(tmpdir(), 'balsa-isolation-'));
  t.teardown(async () => rmSync(directory, { recursive: true }));
  const imagesDirectory = join(directory, 'images');
  mkdirSync(imagesDirectory);
  const programs = programsIn(dist);
  const withHelm = ['env', `PATH=${helmDirectory}:${process.env['PATH']}`, ...programs.balsad];
  const { nodes, outside, apiAddress } = createClusterInCgroups(t, 3, { ...programs, balsad: withHelm });
  const [server, agent, stolen] = nodes;
  const host = outside();
  takePlaceOf(host, server.namespace.address);
  (await serveNames(t, host.address, directory)).set(loopbackName, '127.0.0.1');
  await server.start(180_000, [`--api-address=${apiAddress}`]);
  await agent.start(180_000, [`--images-dir=${imagesDirectory}`, ...(await joinFlags(server))]);
  const pair = readPair(join(server.dataDir, 'pki'), 'admin');
  const admin = new Caller('the administrator', { pair }, server.namespace.address);
  t.teardown(async () => admin.close());
  return { server, agent, stolen, admin, directory, imagesDirectory, address: host.address, apiAddress };
}

/** Lets the third node join, and stops it. Its data directory and its address are then the thief's. */
export async function joinStolenNode({ server, stolen }: Cluster): Promise<void> {
  // No pod and no load balancer's address may depend on a node that does nothing.
  const idle = [
    '--node-taint=stolen:NoSchedule',
    '--node-label=node.kubernetes.io/exclude-from-external-load-balancers=true',
  ];
  await stolen.start(180_000, [...idle, ...(await joinFlags(server))]);
  await stolen.stop();
}

/** Returns a listener of this process on an address of another host. A child opens the socket there, and hands it over. */
export async function listenOn(t: Teardown, host: Namespace, address: string, port: number): Promise<Server> {
  const script = `const server = net.createServer().listen(${port}, '${address}', () => process.send('', server))`;
  const child = spawn(...host.enter([process.execPath, '-e', script]), {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const failed = once(child, 'exit').then(() => []);
  const [, server] = await Promise.race([once(child, 'message'), failed]);
  if (server === undefined) throw new Error(`cannot listen on ${address}:${port} of ${host.name}`);
  child.kill();
  await failed;
  t.teardown(async () => void server.close());
  return server;
}
