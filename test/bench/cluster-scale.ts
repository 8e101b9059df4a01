// Balsa alone under simulated agents that have a real one's connections, watches and requests: a failover, and a ladder of sizes.
import { enterPrivateNetwork } from '../harness/private-network.ts';
import { checkAgent } from './cluster/check-agent.ts';
import { type AgentLoad, type AgentPhase, maxP99Ms, podsPerNode, replicas, runAgents } from './cluster/run-agents.ts';
import { buildLoadProgram } from './cluster/run-load.ts';
import { apiserverEtcd } from './common/apiserver-etcd.ts';
import { withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { versionOf } from './common/processes.ts';
import { sized } from './common/size.ts';

const options = new Options(['only', 'sizes', 'failover-nodes', 'limit']);
const parts = options.choices('only', ['agent', 'failover', 'etcd', 'policy', 'ladder']);
const sizes = [...new Set(options.counts('sizes', sized([100, 200, 400, 800, 1600], [5, 10])))].sort((a, b) => a - b);
const failoverNodes = options.count('failover-nodes', sizes[0]!);
const limitSeconds = options.count('limit', 900);

// Downloads come first: the private network has no way out.
const program = buildLoadProgram();
const etcd = parts.has('etcd') ? versionOf(apiserverEtcd()) : '';
enterPrivateNetwork(import.meta.url);

/** The phases at one size. Those after one that ran out of time are absent. */
type Step = Partial<Record<AgentPhase['phase'], AgentPhase>>;
type Cell = (step: Step) => number | string | undefined;

const total =
  (name: 'failures' | 'retries' | 'relists'): Cell =>
  (step) =>
    Object.values(step).reduce((sum, phase) => sum + phase[name], 0);
const peak =
  (name: 'peakMiB' | 'unhealthyNodes' | 'p99Ms' | 'watchLagSeconds') =>
  (step: Step): number =>
    Math.max(...Object.values(step).map((phase) => phase[name]));
const share = (phase: AgentPhase | undefined, of: 'api' | 'store' | 'load'): string | undefined =>
  phase && `${Math.round((100 * phase[`${of}CpuSeconds`]) / phase.seconds)}%`;
const upSeconds: Cell = ({ up }) => (up?.finished ? up.seconds : 'not done');
const text = (value: ReturnType<Cell>): string => (typeof value === 'number' ? figure(value) : (value ?? ''));

const ladderColumns: Readonly<Record<string, Cell>> = {
  'join, p99 ms': ({ nodes }) => nodes?.p99Ms,
  'up, p99 ms': ({ up }) => up?.p99Ms,
  'rest, p99 ms': ({ idle }) => idle?.p99Ms,
  'up, s': upSeconds,
  'API thread': ({ up }) => share(up, 'api'),
  store: ({ up }) => share(up, 'store'),
  'load generator': ({ up }) => share(up, 'load'),
  'watch events': ({ up }) => up?.watchEvents,
  'watch MiB': ({ up }) => up && up.watchBytes / 2 ** 20,
  'longest watch lag, s': peak('watchLagSeconds'),
  'API thread at rest': ({ idle }) => share(idle, 'api'),
  'peak MiB': peak('peakMiB'),
  'ever NotReady': peak('unhealthyNodes'),
  retried: total('retries'),
  failed: total('failures'),
};

const failoverRows: Readonly<Record<string, Cell>> = {
  'up, s': upSeconds,
  'longest gap in writes, ms': ({ idle }) => idle?.outcome?.writeGapMs,
  'slowest write, ms': ({ idle }) => idle?.outcome?.slowestWriteMs,
  'longest gap in pods reaching nodes, ms': ({ idle }) => idle?.outcome?.bindingGapMs,
  'watches cut': ({ idle }) => idle?.outcome?.cutWatches,
  'until all are open again, ms': ({ idle }) => idle?.outcome?.watchesBackMs,
  'watches that had to list again': total('relists'),
  "bystander's get during up, p99 ms": ({ up }) => up?.p99Ms,
  "agents' requests retried": total('retries'),
  'failed requests': total('failures'),
  'nodes ever NotReady': peak('unhealthyNodes'),
  'acknowledged writes lost': ({ idle }) => idle?.outcome?.lostWrites,
  'pods lost': ({ idle }) => idle?.outcome?.lostPods,
  'pods duplicated': ({ idle }) => idle?.outcome?.duplicatePods,
  'load generator, share of a core': ({ up }) => share(up, 'load'),
};

function run(
  variant: AgentLoad['variant'],
  sizes: readonly number[],
  onStep: (step: Step, nodes: number) => void,
): Promise<void> {
  let step: Step = {};
  return runAgents(program, { variant, sizes, limitSeconds }, (phase) => {
    step[phase.phase] = phase;
    if (!phase.finished) process.exitCode = 1;
    else if (phase.phase !== 'idle') return;
    onStep(step, phase.nodes);
    step = {};
  });
}

const printStep = (title: string, step: Step): void =>
  printRow([title, ...Object.values(ladderColumns).map((cell) => text(cell(step)))]);

if (parts.has('agent')) {
  const differences = await withCleanUp(checkAgent);
  if (differences.length === 0)
    printNote('A real agent has the connections, watches and requests of the simulated ones.');
  else {
    printNote(['A real agent differs from test/bench/cluster/agent-traffic.ts:', ...differences].join('\n- '));
    process.exitCode = 1;
  }
}
printNote(`${podsPerNode} pods for each node, in Deployments of ${replicas}.`);
if (parts.has('failover')) {
  await run('failover', [failoverNodes], (step, nodes) => {
    printHeader([`3 servers, ${figure(nodes)} nodes, the leader killed`, 'Balsa']);
    for (const [title, cell] of Object.entries(failoverRows)) printRow([title, text(cell(step))]);
  });
}
if (parts.has('etcd') || parts.has('policy') || parts.has('ladder'))
  printHeader(['nodes', ...Object.keys(ladderColumns)]);
for (const [variant, title] of [
  ['etcd', `on etcd ${etcd}`],
  ['policy', 'with a NetworkPolicy'],
] as const)
  if (parts.has(variant))
    await run(variant, sizes.slice(0, 1), (step, nodes) => printStep(`${figure(nodes)}, ${title}`, step));
if (parts.has('ladder')) {
  let largest = 'none';
  await run('ladder', sizes, (step, nodes) => {
    printStep(figure(nodes), step);
    if (step.idle !== undefined && peak('p99Ms')(step) <= maxP99Ms) largest = `${figure(nodes)} nodes`;
  });
  printNote(`The largest of these sizes with every p99 under ${maxP99Ms / 1000} s: ${largest}.`);
}
