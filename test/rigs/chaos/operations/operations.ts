import { equal, match, ok } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { killProcesses } from '../../../harness/commands.ts';
import { type Host, timeoutMs } from '../../../harness/sites/host.ts';
import { eventually } from '../../../harness/test-node.ts';
import type { Cluster } from './cluster.ts';
import { promote, rejoin } from './rejoin.ts';
import { rollBack, rollBackAgent } from './rollback.ts';
import { settle } from './settle.ts';
import { otherNodes, takeAddress } from './taken-address.ts';

export interface Operation {
  /** The hosts that it can be done to now. */
  readonly on: (cluster: Cluster) => readonly Host[];
  /** With `killAfterMs`, the process that does the work is killed then, and the operation is repeated. */
  readonly run: (cluster: Cluster, host: Host, killAfterMs?: number) => Promise<unknown>;
}

const servers = (cluster: Cluster): Host[] => cluster.servers;
const noServerIsAway = (cluster: Cluster): boolean =>
  cluster.hostsThatAre('away').every(({ role }) => role === 'agent');
const isComplete = (cluster: Cluster): boolean => cluster.agent.state === 'on' && noServerIsAway(cluster);
const caOf = ({ node }: Host): string => readFileSync(join(node.dataDir, 'pki/ca.key'), 'utf8');
/** The hosts without which the others have a quorum. */
const dispensable = (cluster: Cluster): Host[] =>
  cluster.hostsThatAre('on').filter(({ role }) => role === 'agent' || cluster.servers.length === 3);

function copy(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  execFileSync('cp', ['-a', from, to]);
}

/** Copies the disk of a running server as it is at one instant. */
async function takeImage({ node }: Host, to: string): Promise<void> {
  process.kill(node.pid, 'SIGSTOP');
  await delay(100);
  copy(node.dataDir, to);
  process.kill(node.pid, 'SIGCONT');
}

async function crash(host: Host, afterMs: number | undefined): Promise<void> {
  if (afterMs === undefined) return;
  await delay(afterMs);
  await host.kill();
  host.start();
}

/** Runs a command that `server` carries out. */
async function online(
  cluster: Cluster,
  server: Host,
  killAfterMs: number | undefined,
  command: () => Promise<unknown>,
) {
  if (killAfterMs !== undefined) {
    await Promise.allSettled([command(), crash(server, killAfterMs)]);
    await settle(cluster);
  }
  await command();
}

/** Starts servers that a reset or a restore has left out. They must end by themselves: a second cluster does not wait for advice. */
async function bringBack(old: readonly Host[]): Promise<void> {
  for (const host of old) host.start();
  for (const host of old)
    await eventually(
      `the old server ${host.name} exits, and is no second cluster`,
      () => host.daemon === 'ended',
      60_000,
    );
}

/** Stops all servers, makes a new cluster of `host` with a command, and lets the others come back. */
async function recover(cluster: Cluster, host: Host, killAfterMs: number | undefined, command: () => Promise<unknown>) {
  for (const server of cluster.servers) await server.kill();
  if (killAfterMs !== undefined)
    await Promise.allSettled([command(), delay(killAfterMs).then(() => killProcesses(host.node.ownProcesses()))]);
  await command();
  host.start([]);
  await eventually('the recovered server starts', () => host.daemon !== 'starting', timeoutMs);
  const others = cluster.hosts.filter((each) => each !== host && each.role === 'server');
  for (const other of others) other.mayBeLockedOut = other.state !== 'spare';
  await bringBack(others.filter(({ state }) => state === 'on'));
}

const reset: Operation['run'] = (cluster, host, killAfterMs) =>
  recover(cluster, host, killAfterMs, () => host.node.balsad('--cluster-reset', '--role=server'));

async function restore(cluster: Cluster, host: Host, killAfterMs?: number): Promise<void> {
  const { file, writes, ca } = cluster.random.pick(cluster.snapshots);
  const undoesRotation = ca !== caOf(host);
  const here = host.node.identityFlags;
  await recover(cluster, host, killAfterMs, async () => {
    const { stderr } = await host.balsactl('snapshot', 'restore', file, '--replace', '--role=server', ...here);
    if (undoesRotation && killAfterMs === undefined) match(stderr, /\bCAs\b/);
  });
  cluster.agent.mayBeLockedOut ||= undoesRotation;
  cluster.undone = [...cluster.undone, ...cluster.writes].filter((name) => !writes.includes(name));
  cluster.writes = [...writes];
}

/** The same command replaces the key of service account tokens. */
async function rotateCas(cluster: Cluster, host: Host, killAfterMs?: number): Promise<void> {
  const createToken = async (): Promise<string> =>
    (await host.api('POST', 'serviceaccounts/default/token', { spec: {} })).status.token;
  const retired = await eventually('a token is issued', createToken);
  // A restore can bring back the Node of an agent that has left.
  const force = isComplete(cluster) ? [] : ['--force'];
  await online(cluster, host, killAfterMs, () => host.balsactl('ca', 'rotate', ...force));
  const current = await eventually('a token is issued', createToken);
  for (const server of cluster.servers) {
    const accepts = async (token: string): Promise<boolean> =>
      (await server.api('POST', '/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token } })).status
        .authenticated === true;
    await eventually(
      `${server.name} accepts only the new token`,
      async () => (await accepts(current)) && !(await accepts(retired)),
    );
  }
}

/** The other servers stay off until the new cluster has rotated its CAs, once or several times. */
const andRotate =
  (recovery: Operation['run']): Operation['run'] =>
  async (cluster, host) => {
    const old = cluster.servers.filter((each) => each !== host);
    for (const other of old) await other.kill().then(() => Object.assign(other, { state: 'away' }));
    await recovery(cluster, host);
    await settle(cluster);
    for (let left = cluster.random.between(1, 4); left > 0; left--) await rotateCas(cluster, host);
    await bringBack(old);
  };

async function move(cluster: Cluster, host: Host, keepsOld: boolean): Promise<void> {
  const { address, name } = host;
  await host.kill();
  // Deleting the first address of a subnet deletes the others too, so the old one is kept as a /32.
  host.node.namespace.readdress(address.replace(/\d+$/, (last) => String(Number(last) + 5)));
  if (keepsOld) execFileSync('ip', ['-n', name, 'addr', 'add', `${address}/32`, 'dev', 'eth0']);
  host.start();
  cluster.log(`  ${name} is at ${host.address}`);
}

const oneOfSeveral = (cluster: Cluster): Host[] => (cluster.servers.length > 1 ? cluster.servers : []);

export const operations: Readonly<Record<string, Operation>> = {
  join: {
    on: (cluster) => cluster.hostsThatAre('spare').filter(({ role }) => role === 'agent' || noServerIsAway(cluster)),
    run: (cluster, host, killAfterMs) => cluster.join(host).then(() => crash(host, killAfterMs)),
  },
  rejoin: { on: dispensable, run: rejoin },
  promote: {
    on: (cluster) => (isComplete(cluster) ? [cluster.agent] : []),
    run: promote,
  },
  leave: {
    on: (cluster) =>
      cluster
        .hostsThatAre('on')
        .filter(({ role }) => role === 'agent' || (cluster.servers.length > 1 && noServerIsAway(cluster))),
    run: (_, host) => host.node.balsad('leave', '--leave-volumes', '--yes').then(() => host.clean()),
  },
  remove: {
    on: dispensable,
    async run(cluster, host, killAfterMs) {
      await host.kill();
      Object.assign(host, { state: 'away', isRemoved: true });
      await online(cluster, cluster.serverOtherThan(), killAfterMs, () => cluster.remove(host));
      host.start();
    },
  },
  away: {
    on: dispensable,
    run: (_, host) => host.kill().then(() => Object.assign(host, { state: 'away', mayBeLockedOut: true })),
  },
  back: { on: (cluster) => cluster.hostsThatAre('away'), run: async (_, host) => host.start() },
  'rotate-ca': { on: servers, run: rotateCas },
  'rotate-secrets': {
    on: (cluster) => (noServerIsAway(cluster) ? cluster.servers : []),
    run: (cluster, host, killAfterMs) =>
      online(cluster, host, killAfterMs, () => host.balsactl('secrets-encrypt', 'rotate')),
  },
  snapshot: {
    on: servers,
    run: (cluster, host, killAfterMs) =>
      online(cluster, host, killAfterMs, async () => {
        const file = join(host.node.directory, `${cluster.nextNumber()}.snapshot`);
        await host.balsactl('snapshot', 'save', file);
        cluster.snapshots.push({ file, writes: [...cluster.writes], ca: caOf(host) });
      }),
  },
  restore: { on: (cluster) => (cluster.snapshots.length > 0 ? cluster.servers : []), run: restore },
  reset: { on: servers, run: reset },
  'reset-and-rotate': { on: oneOfSeveral, run: andRotate(reset) },
  'restore-and-rotate': {
    on: (cluster) => (cluster.snapshots.length > 0 ? oneOfSeveral(cluster) : []),
    run: andRotate(restore),
  },
  'taken-address': {
    on: (cluster) => cluster.servers.filter((host) => otherNodes(cluster, host).length > 0),
    run: takeAddress,
  },
  upgrade: {
    on: (cluster) =>
      cluster
        .hostsThatAre('on')
        .filter(({ node }) => node.programs !== cluster.programs)
        .slice(0, 1),
    async run(cluster, host, killAfterMs) {
      await host.node.stop();
      host.node.programs = cluster.programs;
      await crash(host, 0);
      await crash(host, killAfterMs);
    },
  },
  rollback: { on: (cluster) => (isComplete(cluster) ? cluster.servers : []), run: rollBack },
  'rollback-agent': { on: (cluster) => (isComplete(cluster) ? [cluster.agent] : []), run: rollBackAgent },
  image: {
    on: servers,
    async run(cluster, host) {
      const image = join(host.node.directory, 'image');
      await takeImage(host, image);
      cluster.images.set(host, image);
    },
  },
  'old-image': {
    on: (cluster) => dispensable(cluster).filter((host) => cluster.images.has(host)),
    async run(cluster, host) {
      await host.kill();
      copy(cluster.images.get(host), host.node.dataDir);
      host.mayBeLockedOut = true;
      host.start([]);
    },
  },
  clone: {
    on: oneOfSeveral,
    async run({ clone }, host) {
      await takeImage(host, clone.node.dataDir);
      clone.start([`--node-name=${host.name}`]);
      await eventually('the clone exits', () => clone.daemon === 'ended', timeoutMs);
      equal(await clone.kill(), 78, clone.node.tail(5));
      ok(clone.said(/has this one's identity.*balsad --clean/)?.includes(host.address), clone.node.tail(5));
      await clone.clean();
    },
  },
  'new-address': { on: oneOfSeveral, run: (cluster, host) => move(cluster, host, false) },
  'second-address': { on: oneOfSeveral, run: (cluster, host) => move(cluster, host, true) },
};
