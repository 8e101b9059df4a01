import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Programs } from '../../harness/test-node.ts';
import { type Scope, withCleanUp } from '../common/clean-up.ts';
import { apiUrl, ControlPlane, programsOf, startBalsa, startKubernetes } from '../common/control-planes.ts';
import { buildGoProgram, goFlags } from '../common/go.ts';
import { figure } from '../common/markdown.ts';
import { sized } from '../common/size.ts';

/** One line of the Go program's output. */
export interface Phase {
  readonly phase: 'nodes' | 'idle' | 'up' | 'roll' | 'down' | 'empty' | 'rest';
  /** False if the time limit ended it. */
  readonly finished: boolean;
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly peakMiB: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly failures: number;
  readonly unhealthyNodes?: number;
  /** The longest first. Absent or null where the server has no such metrics. */
  readonly stalls?: readonly Stall[] | null;
}

/** The stalls of Balsa's main thread that one source caused. */
interface Stall {
  readonly source: string;
  readonly count: number;
  /** Of the longest. */
  readonly seconds: number;
  /** The longest may be one of the phase before. */
  readonly isBound: boolean;
}

/** Describes the longest stall of these phases, and how many there were. */
export function longestStall(phases: readonly (Phase | undefined)[]): string {
  if (!phases.some((phase) => phase?.stalls)) return '';
  const stalls = phases.flatMap((phase) => phase?.stalls ?? []).sort((a, b) => b.seconds - a.seconds);
  if (stalls[0] === undefined) return 'none over 50 ms';
  const { source, seconds, isBound } = stalls[0];
  const count = stalls.reduce((sum, stall) => sum + stall.count, 0);
  return `${isBound ? 'up to ' : ''}${figure(1000 * seconds)} ms, ${source}; ${figure(count)} over 50 ms`;
}

export interface SetUp {
  readonly limitSeconds: number;
  /** Another built checkout, whose Balsa is measured. */
  readonly tree: string | undefined;
  readonly profileDirectory: string | undefined;
}

export interface Load extends SetUp {
  readonly nodes: number;
  readonly deployments: number;
  readonly replicas: number;
  readonly lastPhase: Phase['phase'];
  /** Raises Balsa's limit of stored bytes, and counts unhealthy nodes. */
  readonly isLarge?: boolean;
  /** Default: those of `tree`. */
  readonly programs?: Programs;
}

export interface Run {
  readonly phases: readonly Phase[];
  /** Balsa's alone, by cause. */
  readonly droppedEvents: ReadonlyMap<string, number>;
}

export const token = 'bench';
/** Has a /24 for each of 16,384 nodes. */
export const podCidr = '100.64.0.0/10';
const noRateLimit = ['--kube-api-qps=5000', '--kube-api-burst=5000'];

export const startPeer = (plane: ControlPlane, apiserverFlags: readonly string[] = []): Promise<void> =>
  startKubernetes(plane, {
    etcd: ['--quota-backend-bytes=8000000000'],
    apiserver: [tokenFlagOf(plane), ...apiserverFlags],
    scheduler: noRateLimit,
    controllerManager: [...noRateLimit, '--allocate-node-cidrs', `--cluster-cidr=${podCidr}`],
  });

const starts = {
  Balsa(plane: ControlPlane, { isLarge, tree, programs = programsOf(tree) }: Load) {
    // The default, an eighth of the heap, ends at about 110,000 such pods.
    const limits = isLarge ? ['--max-stored-bytes=1Gi'] : [];
    return startBalsa(plane, [tokenFlagOf(plane), `--pod-cidr=${podCidr}`, ...limits], programs);
  },
  Kubernetes: (plane: ControlPlane) => startPeer(plane),
} as const;

export function buildLoadProgram(): string {
  const directory = import.meta.dirname;
  const sources = readdirSync(directory).filter((name) => name.endsWith('.go'));
  return buildGoProgram(
    'cluster-load',
    sources.map((name) => join(directory, name)),
  );
}

function droppedEventsIn(metrics: string): Map<string, number> {
  if (!metrics.includes('balsa_events_dropped_total')) throw new Error('/metrics has no balsa_events_dropped_total');
  const counts = new Map<string, number>();
  for (const [, cause = '', count] of metrics.matchAll(/^balsa_events_dropped_total\{.*="(\w+)"\} (\S+)$/gm))
    counts.set(cause, (counts.get(cause) ?? 0) + Number(count));
  return counts;
}

export const tokenFlagOf = (plane: ControlPlane): string =>
  `--token-auth-file=${plane.file('tokens', `${token},admin,1,"system:masters"\n`)}`;

/** Returns the Go program's flags for Balsa's servers. `title` begins the names of profiles. */
export const balsaFlagsOf = ({ profileDirectory }: SetUp, title: string): Record<string, string | boolean> => ({
  balsa: true,
  profile: profileDirectory === undefined ? '' : join(profileDirectory, title),
});

/** Runs the Go program. Each phase is also shown on stderr as it ends, after `title`. */
export async function* phasesOf<T extends Phase>(
  scope: Scope,
  title: string,
  program: string,
  flags: readonly string[],
): AsyncGenerator<T> {
  const child = spawn(program, flags, { stdio: ['ignore', 'pipe', 'inherit'] });
  scope.teardown(() => void child.kill('SIGKILL'));
  const closed = once(child, 'close');
  for await (const line of createInterface(child.stdout)) {
    console.error(`${title}: ${line}`);
    yield JSON.parse(line) as T;
  }
  const [code, signal] = await closed;
  if (code !== 0) throw new Error(`the load on ${title} ended with ${signal ?? code}`);
}

/** Starts a control plane, puts the load on it, and removes it. */
export function runLoad(program: string, side: keyof typeof starts, load: Load): Promise<Run> {
  return withCleanUp(async (scope) => {
    const plane = ControlPlane.create(scope);
    try {
      await starts[side](plane, load);
      // A controller creates it, which shows that they are running.
      await plane.waitFor('get serviceaccount default');
      console.error(`${side}: processes ${plane.pids().join(', ')}; files in ${plane.directory}`);
      const flags = goFlags({
        server: apiUrl,
        token,
        pids: plane.pids().join(','),
        nodes: load.nodes,
        deployments: load.deployments,
        replicas: load.replicas,
        idle: sized('15s', '1s'),
        limit: `${load.limitSeconds}s`,
        'last-phase': load.lastPhase,
        'watch-nodes': load.isLarge ?? false,
        ...(side === 'Balsa' && balsaFlagsOf(load, `${load.deployments}x${load.replicas}`)),
      });
      const phases: Phase[] = [];
      for await (const phase of phasesOf(scope, side, program, flags)) phases.push(phase);
      // Connections that the load has left behind are accepted first.
      await plane.waitFor('get serviceaccount default');
      const droppedEvents = side === 'Balsa' ? droppedEventsIn(await plane.kubectl('get --raw /metrics')) : new Map();
      return { phases, droppedEvents };
    } catch (error) {
      console.error(plane.logs());
      throw error;
    }
  });
}
