import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Namespace } from '../../harness/namespace.ts';
import { eventually, type TestNode } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';
import type { Fault } from './faults.ts';
import type { LoadCommand, LoadTarget, Missing, Traffic } from './load.ts';

/** Far more than anything takes: only whether it happens counts. */
const timeoutMs = 300_000;

/** What came of one fault. */
export interface FaultReport extends Traffic {
  readonly fault: string;
  readonly node: string;
  readonly wasLeader: boolean;
  /** From the fault until another server led, scheduler and controllers included; undefined: the lead did not move. */
  readonly leaderGapMs: number | undefined;
  /** Acknowledged writes that some server does not have in the end. */
  readonly lost: readonly string[];
}

const service = (address: string, replicas: number): string => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: chaos }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: chaos } }
  template:
    metadata: { labels: { app: chaos } }
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: { app: chaos } }
      containers:
        - name: main
          image: balsa.local/demo:v1
          readinessProbe: { httpGet: { path: /, port: 8080 }, periodSeconds: 1 }
---
apiVersion: v1
kind: Service
metadata: { name: chaos }
spec:
  type: LoadBalancer
  loadBalancerIP: ${address}
  selector: { app: chaos }
  ports: [{ port: 80, targetPort: 8080 }]
`;

/** Makes one cluster of servers, each of which runs pods, which share an address, and a Service that answers from all of them. */
export async function startServers(servers: readonly TestNode[], address: string, apiAddress: string): Promise<void> {
  const [first, ...others] = servers as [TestNode, ...TestNode[]];
  first.configure(`--api-address=${apiAddress}`);
  await first.start(timeoutMs);
  const token = await first.createToken('server');
  for (const node of others)
    await node.start(timeoutMs, [`--join=${first.namespace.address}`, `--token=${token}`, '--role=server,agent']);
  await first.apply(service(address, servers.length));
  await first.kubectl(['rollout', 'status', 'deployment/chaos', '--timeout=300s'], { timeout: timeoutMs });
}

/** Clients on a host of their own, beside the cluster. */
class Load {
  readonly #process: ChildProcess;

  private constructor(process: ChildProcess) {
    this.#process = process;
  }

  static async start(host: Namespace, target: LoadTarget): Promise<Load> {
    const program = join(import.meta.dirname, 'load.ts');
    const [command, args] = host.enter([process.execPath, ...typeScriptFlags, program, JSON.stringify(target)]);
    const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    await once(child, 'message');
    return new Load(child);
  }

  async tell<T>(command: LoadCommand): Promise<T> {
    this.#process.send(command);
    const [{ result, error }] = (await once(this.#process, 'message')) as [{ result: T; error?: string }];
    if (error !== undefined) throw new Error(`${command.do}: ${error}`);
    return result;
  }

  stop(): void {
    this.#process.kill('SIGKILL');
  }
}

/** When each server last began to lead, by its own log: milliseconds since the epoch. */
function lastLed(node: TestNode): number {
  const times = readFileSync(node.log, 'utf8')
    .split('\n')
    .filter((line) => line.includes('"leading: starting'))
    .map((line) => new Date((JSON.parse(line) as { time: string | number }).time).getTime());
  return times.at(-1) ?? 0;
}

const apiOf = (node: TestNode): string => `https://${node.namespace.address}:6443`;

export function leaderOf(servers: readonly TestNode[]): TestNode {
  return [...servers].sort((a, b) => lastLed(b) - lastLed(a))[0]!;
}

export interface ChaosOptions {
  readonly servers: readonly TestNode[];
  /** Where the clients are. */
  readonly clientHost: Namespace;
  /** Address of the load balancer that `startServers` made. */
  readonly address: string;
  /** That the servers share. */
  readonly apiAddress: string;
  /** The next thing that happens, and to whom; undefined: enough. */
  readonly next: (round: number, leader: TestNode) => { fault: Fault; node: TestNode; seconds: number } | undefined;
  readonly onReport?: (report: FaultReport) => void;
}

/**
 * Lets one server after the other suffer while clients write and ask. After each fault the cluster has to become whole again (all
 * nodes Ready, the Service answers, writes go through), and every acknowledged write has to be on every server.
 */
export async function runChaos(options: ChaosOptions): Promise<readonly FaultReport[]> {
  const { servers, address, apiAddress } = options;
  const pki = join(servers[0]!.dataDir, 'pki');
  const load = await Load.start(options.clientHost, {
    servers: servers.map(apiOf),
    credentials: {
      ca: readFileSync(join(pki, 'ca.crt'), 'utf8'),
      cert: readFileSync(join(pki, 'admin.crt'), 'utf8'),
      key: readFileSync(join(pki, 'admin.key'), 'utf8'),
    },
    service: `http://${address}/`,
    shared: `https://${apiAddress}:6443/readyz`,
  });
  const reports: FaultReport[] = [];
  try {
    for (let round = 1; ; round++) {
      const leader = leaderOf(servers);
      const chosen = options.next(round, leader);
      if (chosen === undefined) return reports;
      const { fault, node, seconds } = chosen;
      await load.tell({ do: 'begin', round });
      await delay(1000);
      const began = Date.now();
      await fault.inflict(node);
      await delay(seconds * 1000);
      await fault.heal(node);
      await whole(servers, options.clientHost, address);
      const traffic = await load.tell<Traffic>({ do: 'end' });
      const missing = await load.tell<Missing>({ do: 'verify' });
      const led = Math.min(...servers.map(lastLed).filter((time) => time > began));
      const report: FaultReport = {
        fault: fault.name,
        node: node.name,
        wasLeader: node === leader,
        leaderGapMs: Number.isFinite(led) ? led - began : undefined,
        lost: [...new Set(Object.values(missing).flat())],
        ...traffic,
      };
      reports.push(report);
      options.onReport?.(report);
    }
  } finally {
    load.stop();
  }
}

/** Resolves when nothing is left of a fault. */
async function whole(servers: readonly TestNode[], clientHost: Namespace, address: string): Promise<void> {
  const ready = 'jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}';
  for (const node of servers)
    await eventually(
      `${node.name} answers, and calls all nodes Ready`,
      async () => {
        const states = (await node.kubectl(['get', 'nodes', '-o', ready, `--server=${apiOf(node)}`]))
          .trim()
          .split('\n');
        return states.length === servers.length && states.every((state) => state === 'True');
      },
      timeoutMs,
    );
  await eventually(
    'the Service answers',
    async () => (await clientHost.exec(['curl', '-sS', '--max-time', '2', `http://${address}/`])).length > 0,
    timeoutMs,
  );
}
