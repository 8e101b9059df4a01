import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { build } from 'esbuild';
import {
  MemberAddRequest,
  MemberAddResponse,
  StatusRequest,
  StatusResponse,
} from '../../../proto/generated/etcd/messages.ts';
import { projectRoot as root } from '../../../scripts/lib/project-files.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { freePorts } from '../../harness/free-ports.ts';
import { GrpcLoad } from './load.ts';

const directory = mkdtempSync(join(tmpdir(), 'balsa-bench-'));
const children = new Set<ChildProcess>();

export interface Member {
  readonly address: string;
  readonly process: ChildProcess;
}

/** A running cluster of one of the two stores. */
export interface Cluster {
  readonly members: Member[];
  /** Adds a learner and starts it, empty. */
  grow(): Promise<Member>;
}

function run(command: string, args: readonly string[]): ChildProcess {
  const child = spawn(command, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  children.add(child);
  child.once('exit', () => children.delete(child));
  return child;
}

let counted = 0;
const newDirectory = () => join(directory, String(counted++));
const url = (port: number) => `http://127.0.0.1:${port}`;

async function addLearner(member: Member, peerPort: number): Promise<MemberAddResponse> {
  const load = new GrpcLoad(member.address, 1);
  const request = MemberAddRequest.encode({ peerURLs: [url(peerPort)], isLearner: true }).finish();
  const response = await load.call(load.connection(), '/etcdserverpb.Cluster/MemberAdd', request);
  load.close();
  return MemberAddResponse.decode(response);
}

/** The server as users run it: bundled, not through a loader of sources. */
let program: Promise<string> | undefined;

async function bundle(): Promise<string> {
  const outdir = join(directory, 'program');
  await build({
    absWorkingDir: root,
    entryPoints: { server: 'test/bench/store/server.ts', 'raft-worker': 'daemon/store/embedded/raft-worker.ts' },
    outdir,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    outExtension: { '.js': '.mjs' },
    banner: {
      js: "import { createRequire as __createRequire } from 'node:module'; const require = __createRequire(import.meta.url);",
    },
    logLevel: 'warning',
  });
  symlinkSync('raft-worker.mjs', join(outdir, 'raft-worker.js'));
  symlinkSync(join(root, 'build/Release'), join(outdir, 'native'));
  return join(outdir, 'server.mjs');
}

/** `profileTo`: a directory for a processor profile of each thread, written when the cluster is stopped. */
export async function startBalsa(size: number, profileTo?: string): Promise<Cluster> {
  program ??= bundle();
  const file = await program;
  const profiling = profileTo === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profileTo}`];
  const start = (port: number, ...more: string[]): Member => ({
    address: `127.0.0.1:${port}`,
    process: run(process.execPath, [...nodeOptions, ...profiling, file, newDirectory(), String(port), ...more]),
  });
  const ports = await freePorts(size * 2);
  const peers = ports.slice(size);
  const members = ports.slice(0, size).map((port, index) => start(port, String(peers[index]), peers.join(',')));
  return {
    members,
    grow: async () => {
      const [port, peerPort] = (await freePorts(2)) as [number, number];
      const added = await addLearner(members[0]!, peerPort);
      const join = {
        memberId: Number(added.member!.ID),
        clusterId: String(added.header!.clusterId),
        members: added.members.map(({ ID, name, peerURLs }) => ({ id: Number(ID), name, peerUrls: peerURLs })),
      };
      return start(port, String(peerPort), JSON.stringify(join));
    },
  };
}

export async function startEtcd(size: number): Promise<Cluster> {
  const start = (port: number, peer: number, cluster: readonly number[], state: 'new' | 'existing'): Member => ({
    address: `127.0.0.1:${port}`,
    process: run('etcd', [
      `--name=m${peer}`,
      `--data-dir=${newDirectory()}`,
      `--listen-client-urls=${url(port)}`,
      `--advertise-client-urls=${url(port)}`,
      `--listen-peer-urls=${url(peer)}`,
      `--initial-advertise-peer-urls=${url(peer)}`,
      `--initial-cluster=${cluster.map((each) => `m${each}=${url(each)}`).join(',')}`,
      `--initial-cluster-state=${state}`,
      '--quota-backend-bytes=8589934592',
      '--logger=zap',
      '--log-level=error',
    ]),
  });
  const ports = await freePorts(size * 2);
  const peers = ports.slice(size);
  const members = ports.slice(0, size).map((port, index) => start(port, peers[index]!, peers, 'new'));
  return {
    members,
    grow: async () => {
      const [port, peerPort] = (await freePorts(2)) as [number, number];
      await addLearner(members[0]!, peerPort);
      return start(port, peerPort, [...peers, peerPort], 'existing');
    },
  };
}

/** What a member says of itself; undefined while it does not answer. */
export async function statusOf(member: Member): Promise<StatusResponse | undefined> {
  const load = new GrpcLoad(member.address, 1);
  try {
    const request = StatusRequest.encode({}).finish();
    return StatusResponse.decode(await load.call(load.connection(), '/etcdserverpb.Maintenance/Status', request));
  } catch {
    return undefined;
  } finally {
    load.close();
  }
}

/** The leader, once there is one. */
export async function leaderOf(members: readonly Member[]): Promise<Member> {
  for (;;) {
    for (const member of members) {
      const status = await statusOf(member);
      if (status !== undefined && status.leader !== 0n && status.leader === status.header?.memberId) return member;
    }
    await delay(10);
  }
}

/** Microseconds of processor time that all members have taken so far, the system's work for them included. */
export function processorTime(cluster: Cluster): number {
  let ticks = 0;
  for (const { process: child } of cluster.members) {
    const stat = readFileSync(`/proc/${child.pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  // A tick is a hundredth of a second.
  return ticks * 10_000;
}

/** Ends whatever still runs, and removes its data. */
export function cleanUp(): void {
  for (const child of children) child.kill('SIGKILL');
  rmSync(directory, { recursive: true, force: true });
}
