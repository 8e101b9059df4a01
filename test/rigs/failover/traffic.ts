import { spawn } from 'node:child_process';
import { join } from 'node:path';
import type { Scope } from '../../bench/common/clean-up.ts';
import { procFile } from '../../bench/common/processes.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';
import { type App, apps, type Workload } from './application.ts';
import { type Cluster, waitUntil } from './cluster.ts';

export const paths = ['node port', 'Ingress', 'pool address', 'from a pod'] as const;

export interface Target {
  readonly app: Workload;
  readonly path: (typeof paths)[number];
  readonly host: string;
  readonly port: number;
}

/** One client, which repeats its request after each pause. */
export interface Flow extends Target {
  readonly name: string;
  /** `new` makes a connection for each request. The others keep theirs, without TCP keep-alives or a timeout. */
  readonly style: 'new' | 'sending' | 'waiting' | 'keep-alive';
  readonly pauseMs: number;
  /** The node of the pod that a sending or waiting connection goes to. */
  readonly node?: string;
}

/** A request, or the end of a kept connection. */
export interface Sample {
  readonly flow: string;
  readonly began: number;
  readonly ended: number;
  /** Of the pod that answered. */
  readonly node?: string;
  readonly error?: string;
}

/** Returns the ways to an application through the node `entry`. */
export function targetsOf(app: App, cluster: Cluster, entry: TestNode, poolAddress?: string): Target[] {
  const { nodePort, clusterIP } = apps[app];
  const targets: Target[] = [
    { app, path: 'node port', host: entry.namespace.address, port: nodePort },
    { app, path: 'Ingress', host: entry.namespace.address, port: 80 },
    { app, path: 'from a pod', host: cluster.hasDns ? `${app}.default.svc.cluster.local` : clusterIP, port: 80 },
  ];
  if (poolAddress) targets.push({ app, path: 'pool address', host: poolAddress, port: 80 });
  return targets;
}

export function flowTo(target: Target, style: Flow['style'], pauseMs: number, node?: string): Flow {
  const name = `${style} connection to ${target.app}${node ? ` on ${node}` : ''} (${target.path}, ${target.host})`;
  return { ...target, name, style, pauseMs, node };
}

/** Returns a sending and a waiting connection to the pod on each node. */
export const keptFlows = (target: Target, nodes: readonly TestNode[], sendMs: number, waitMs: number): Flow[] =>
  nodes.flatMap(({ name }) => [flowTo(target, 'sending', sendMs, name), flowTo(target, 'waiting', waitMs, name)]);

/** A request that takes a second has lost a packet, or was retried. */
export const isBad = ({ began, ended, error }: Sample): boolean => error !== undefined || ended - began >= 1000;

export type Traffic = ReadonlyMap<Flow, Sample[]>;

/** Starts the flows outside the cluster and in the client pod of `entry`. Resolves when all of them get answers. */
export async function startTraffic(scope: Scope, entry: TestNode, flows: readonly Flow[]): Promise<Traffic> {
  const byName = new Map(flows.map(({ name }) => [name, [] as Sample[]]));
  const isClientPod = (pid: number) => procFile(pid, 'cmdline') === '/server\0client\0';
  const podPid = await waitUntil('the client pod runs', () => entry.ownProcesses().find(isClientPod));
  const nameserver = /nameserver (\S+)/.exec(procFile(podPid, 'root/etc/resolv.conf')!)![1];

  const program = [process.execPath, ...typeScriptFlags, join(import.meta.dirname, 'client.ts')];
  for (const pid of [process.pid, podPid]) {
    const ownFlows = flows.filter(({ path }) => (path === 'from a pod') === (pid === podPid));
    if (ownFlows.length === 0) continue;

    const args = [`--net=/proc/${pid}/ns/net`, ...program, JSON.stringify({ flows: ownFlows, nameserver })];
    const child = spawn('nsenter', args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    child.on('message', (samples: Sample[]) => {
      for (const sample of samples) byName.get(sample.flow)!.push(sample);
    });
    child.on('exit', () => {
      if (!child.killed) throw new Error('a client has ended, so its flows are no longer measured');
    });
    scope.teardown(() => void child.kill('SIGKILL'));
  }

  const traffic = new Map(flows.map((flow) => [flow, byName.get(flow.name)!]));
  for (const [{ name, style }, samples] of traffic) {
    const needed = style === 'new' ? 10 : 1;
    await waitUntil(`${name} is answered`, () => {
      const failure = samples.slice(-needed).find(({ error }) => error);
      if (failure) throw new Error(failure.error);
      return samples.length >= needed;
    });
  }
  return traffic;
}
