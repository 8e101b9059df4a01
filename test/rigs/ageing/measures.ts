import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { commandOf } from '../../bench/common/processes.ts';
import { runCommand } from '../../harness/commands.ts';
import { unlessGone } from '../../harness/files.ts';
import { type Cluster, type Host, historyMaxBytes } from './cluster.ts';
import { heapBytes } from './heap.ts';

/** Amounts, by the name of what they count. */
export type Amounts = ReadonlyMap<string, number>;

export interface Measure {
  read(host: Host, cluster: Cluster): Amounts | Promise<Amounts>;
  /** How far an amount may be above its baseline: for what first appears when a rare path is taken, or is kept for a while. Default: 0. */
  readonly allowance?: number;
  readonly serverOnly?: boolean;
  /** The baseline is that of the new cluster, not the one after the first round. */
  readonly fromStart?: boolean;
}

const curl = ['curl', '-fsS', '--noproxy', '*'];
const mebibyte = 1 << 20;
const lines = (text: string): string[] => text.split('\n').filter((line) => line.trim() !== '');

/** Counts the names. Those that differ only in IDs and numbers count as one name. */
function tally(names: readonly string[]): Amounts {
  const counts = new Map<string, number>();
  for (const name of names) {
    const kind = name.trim().replace(/(aged\d+)|[\da-f-]{8,}|\d+/g, (_, round) => round ?? '#');
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return counts;
}

/** Runs `find`, which goes on after a file has vanished, in the node's mounts. */
async function find({ node }: Host, ...args: string[]): Promise<string[]> {
  const { stdout, stderr } = await runCommand('nsenter', [`--target=${node.pid}`, '--mount', 'find', ...args]);
  if (stdout === '') throw new Error(`find ${args.join(' ')}: ${stderr}`);
  return lines(stdout);
}

async function bytesIn(host: Host, ...directories: string[]): Promise<Amounts> {
  const sizes = new Map<string, number>();
  for (const line of await find(host, ...directories, '-type', 'f', '-printf', '%b %H\n')) {
    const [blocks, directory] = line.split(' ');
    sizes.set(basename(directory), (sizes.get(basename(directory)) ?? 0) + 512 * Number(blocks));
  }
  return sizes;
}

const apiMetrics = async ({ server }: Cluster): Promise<string[]> =>
  lines(await server.kubectl(['get', '--raw=/metrics']));

async function allSeries({ node, role }: Host, cluster: Cluster): Promise<string[]> {
  const paths = ['', '/cadvisor', '/probes', '/resource'].map(
    (path) => `/api/v1/nodes/${node.name}/proxy/metrics${path}`,
  );
  const texts = await Promise.all([
    ...paths.map((path) => cluster.server.kubectl(['get', `--raw=${path}`])),
    node.namespace.exec([...curl, 'http://127.0.0.1:10249/metrics']),
  ]);
  const all = [...texts.flatMap(lines), ...(role === 'server' ? await apiMetrics(cluster) : [])];
  return all.filter((line) => !line.startsWith('#') && !line.includes('_bucket{'));
}

const gauges = async (cluster: Cluster, name: RegExp): Promise<Amounts> =>
  new Map(
    (await apiMetrics(cluster))
      .filter((line) => name.test(line))
      .map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ')))]),
  );

/** Their files are replaced under changing names, or expire after a day, so only their bytes are compared. */
const rewritten = ['store', 'history', 'checkpoint', 'kubelet/kept-logs'];

/** In the order in which they are read. Those that take longest to return to their baseline, or cost least, come first. */
export const measures: Record<string, Measure> = {
  'stored keys': {
    serverOnly: true,
    async read({ node }) {
      // Events expire after an hour.
      await node.kubectl(['delete', '--raw=/api/v1/namespaces/default/events']);
      const pki = join(node.dataDir, 'pki/etcd');
      const client = `${pki}/healthcheck-client`;
      const tls = ['--cacert', `${pki}/ca.crt`, '--cert', `${client}.crt`, '--key', `${client}.key`];
      const all = JSON.stringify({ key: btoa('\0'), range_end: btoa('\0'), keys_only: true });
      const { kvs } = JSON.parse(
        await node.namespace.exec([...curl, ...tls, '-d', all, 'https://localhost:2379/v3/kv/range']),
      );
      return tally(kvs.map(({ key }) => atob(key)).filter((key: string) => !key.startsWith('/registry/events/')));
    },
  },
  'stored bytes': {
    serverOnly: true,
    allowance: 30_000,
    read: (_, cluster) => gauges(cluster, /^balsa_stored_bytes /),
  },
  processes: {
    read: ({ node }) => tally(node.ownProcesses().flatMap((pid) => commandOf(pid) ?? [])),
  },
  'runtime objects': {
    fromStart: true,
    async read({ node }) {
      const socket = join(containerdStateDir(node.dataDir, node.runDir), 'containerd.sock');
      const kinds = ['containers', 'tasks', 'snapshots', 'images', 'content', 'leases'];
      const ctr = (...args: string[]) => node.namespace.exec(['ctr', '-a', socket, '-n', 'k8s.io', ...args]);
      // This starts a collection. containerd leaves what was deleted during its last one until the next deletion.
      await ctr('leases', 'create', '--id', 'collect');
      await ctr('leases', 'delete', '--sync', 'collect');
      return new Map(
        await Promise.all(kinds.map(async (kind) => [kind, lines(await ctr(kind, 'list')).length - 1] as const)),
      );
    },
  },
  cgroups: {
    async read(host) {
      const paths = await find({ ...host, node: process }, ...host.cgroups, '-type', 'd', '-printf', '%P\n');
      // A node's first pod makes these parents, in whichever round.
      return tally(paths.filter((path) => !/^kubepods(\/(besteffort|burstable))?$/.test(path)));
    },
  },
  mounts: {
    read: ({ node }) =>
      tally(lines(readFileSync(`/proc/${node.pid}/mounts`, 'utf8')).map((line) => line.split(' ')[1])),
  },
  'kernel rules': {
    async read({ node }) {
      const script =
        'nft --stateless list ruleset; iptables-save | grep -v "^#"; ip -brief address; ip route show table all';
      return tally(lines(await node.namespace.exec(['sh', '-c', script])));
    },
  },
  files: {
    async read(host) {
      const { dataDir, runDir } = host.node;
      const skipped = rewritten.flatMap((name) => ['-path', join(dataDir, name), '-prune', '-o']);
      return tally(await find(host, dataDir, runDir, ...skipped, '-printf', '%P\n'));
    },
  },
  'bytes on disk': {
    // The history fills up to its limit, and the store is compacted every five minutes.
    allowance: historyMaxBytes + 64 * mebibyte,
    read: (host) =>
      bytesIn(host, host.node.runDir, ...readdirSync(host.node.dataDir).map((name) => join(host.node.dataDir, name))),
  },
  descriptors: {
    // Idle connections are kept for a while.
    allowance: 4,
    read({ node }) {
      const directory = `/proc/${node.pid}/fd`;
      const open = readdirSync(directory).flatMap((fd) => unlessGone(() => readlinkSync(join(directory, fd))) ?? []);
      // RocksDB holds up to 512 of its tables open, from its first flush on.
      return tally(
        open.filter((target) => !target.endsWith('.sst')).map((target) => target.replace(node.directory, '')),
      );
    },
  },
  'metric series': {
    // Of one metric: a status code, or a verb on a resource, may first be seen in any round.
    allowance: 100,
    read: async (host, cluster) =>
      tally((await allSeries(host, cluster)).map((line) => `${/^\w+/.exec(line)} ${/aged\d+/.exec(line) ?? ''}`)),
  },
  // Each resource keeps a MiB of changes for watches, and the event recorders remember what they have written.
  heap: { allowance: 24 * mebibyte, read: async ({ node }) => new Map([['bytes', await heapBytes(node)]]) },
};
