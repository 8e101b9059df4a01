// The rig's hosts: a server that runs pods, a second server, a load balancer with an agent behind it, an agent that is
// stolen, and one that is removed. This process is another host beside them.

import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { readPair } from '../../../daemon/pki/pki.ts';
import { createClusterInCgroups, joinFlags } from '../../harness/cluster.ts';
import type { Namespace } from '../../harness/namespace.ts';
import { isOnOwnHost } from '../../harness/own-host.ts';
import { startReceiver } from '../../harness/receiver.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { programsIn, type Teardown, type TestNode } from '../../harness/test-node.ts';
import { helmDirectory } from '../../integration/helm/charts.ts';
import { serveNames, takePlaceOf } from '../mistakes/user-machine.ts';
import { Caller } from './caller.ts';
import { closeDirectWay, startLoadBalancer } from './load-balancer.ts';

export interface Cluster {
  readonly server: TestNode;
  readonly secondServer: TestNode;
  /** It reaches the servers only through the load balancer. */
  readonly agent: TestNode;
  /** These two are not started before `joinAndStop`. */
  readonly stolen: TestNode;
  readonly removed: TestNode;
  readonly admin: Caller;
  readonly directory: string;
  /** The nodes import the archives that are put here. */
  readonly imagesDirectory: string;
  /** The address of this process. */
  readonly address: string;
  /** A second address of this process, so that a limit on a client without credentials spares the other actors. */
  readonly strangerAddress: string;
  readonly apiAddress: string;
  readonly balancerAddress: string;
  readonly backupPassword: string;
  /** What the receiver of notifications has got. */
  readonly notifications: { readonly body: string }[];
}

/** A name that resolves to 127.0.0.1 on every host. */
export const loopbackName = 'loopback.isolation.test';

/** The servers audit the users of this group. */
export const auditedGroup = 'audited';

/** Writes an audit policy and a backup file, and returns the servers' flags for them. */
function configureServers(directory: string, password: string): string[] {
  const repository = join(directory, 'repository');
  createRepository(repository, password);
  // The control API of release 0.4.0 impersonates its callers, so their reads of Secrets are not those of their group.
  const rules = [
    { level: 'Metadata', userGroups: [auditedGroup] },
    { level: 'Metadata', userGroups: ['system:masters'], verbs: ['get'], resources: [{ resources: ['secrets'] }] },
  ];
  const files = {
    'audit-policy-file': { apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules },
    'backup-config': { repository, password, schedule: '1d', keep: 1 },
  };
  return Object.entries(files).map(([flag, content]) => {
    writeFileSync(join(directory, flag), JSON.stringify(content), { mode: 0o600 });
    return `--${flag}=${join(directory, flag)}`;
  });
}

export async function startCutOffNodes(t: Teardown, dist: string): Promise<Cluster> {
  if (!isOnOwnHost()) throw new Error("the rig must be cut off from this machine's network: call onOwnHost");
  const directory = temporaryDirectory(t);
  const imagesDirectory = join(directory, 'images');
  mkdirSync(imagesDirectory);
  const programs = programsIn(dist);
  const withHelm = ['env', `PATH=${helmDirectory}:${process.env['PATH']}`, ...programs.balsad];
  const { nodes, outside, apiAddress } = createClusterInCgroups(t, 5, { ...programs, balsad: withHelm });
  const [server, agent, stolen, secondServer, removed] = nodes;
  const host = outside();
  takePlaceOf(host, server.namespace.address);
  (await serveNames(t, host.address, directory)).set(loopbackName, '127.0.0.1');
  const strangerAddress = host.address.replace(/\d+$/, '190');
  execFileSync('ip', ['addr', 'add', `${strangerAddress}/24`, 'dev', 'eth0']);

  const backupPassword = `marker${randomBytes(8).toString('hex')}`;
  const receiver = await startReceiver(outside());
  const serverFlags = [
    `--api-address=${apiAddress}`,
    `--notify-url=${receiver.url}/news`,
    ...configureServers(directory, backupPassword),
  ];
  await server.start(180_000, serverFlags);
  await secondServer.start(180_000, ['--role=server', ...serverFlags, ...(await joinFlags(server, 'server'))]);

  const balancer = outside();
  const servers = [server, secondServer].map(({ namespace }) => namespace.address);
  await startLoadBalancer(t, balancer, servers);
  await closeDirectWay(agent.namespace, [...servers, apiAddress]);
  const throughBalancer = [`--join=https://${balancer.address}:6443`, `--token=${await server.createToken()}`];
  await agent.start(180_000, [`--images-dir=${imagesDirectory}`, ...throughBalancer]);

  const pair = readPair(join(server.dataDir, 'pki'), 'admin');
  const admin = new Caller('the administrator', { pair }, server.namespace.address);
  t.teardown(async () => admin.close());
  const addresses = { address: host.address, strangerAddress, apiAddress, balancerAddress: balancer.address };
  return {
    server,
    secondServer,
    agent,
    stolen,
    removed,
    admin,
    directory,
    imagesDirectory,
    backupPassword,
    notifications: receiver.requests,
    ...addresses,
  };
}

/** Lets an agent join, and stops it. Its data directory and its address are then an actor's. */
export async function joinAndStop(server: TestNode, agent: TestNode): Promise<void> {
  // No pod and no load balancer's address may depend on a node that does nothing.
  const idle = [
    '--node-taint=stolen:NoSchedule',
    '--node-label=node.kubernetes.io/exclude-from-external-load-balancers=true',
  ];
  await agent.start(180_000, [...idle, ...(await joinFlags(server))]);
  await agent.stop();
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
