// A whole control plane under simulated kubelets and Deployments: Balsa beside Kubernetes, then Balsa alone at larger sizes.
import { execFileSync } from 'node:child_process';
import { enterPrivateNetwork } from '../harness/private-network.ts';
import { buildLoadProgram, type Load, type Phase, type Run, runLoad } from './cluster/run-load.ts';
import { kubernetesVersions, nodeAddress } from './common/control-planes.ts';
import { figure, printHeader, printNote, printRow, ratio } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { sized } from './common/size.ts';

const options = new Options(['only', 'nodes', 'deployments', 'replicas', 'large-nodes', 'large-deployments', 'limit']);
const parts = options.choices('only', ['balsa', 'kubernetes', 'tenfold', 'large']);
const small: Load = {
  nodes: options.count('nodes', sized(500, 5)),
  deployments: options.count('deployments', sized(100, 2)),
  replicas: options.count('replicas', sized(50, 3)),
  lastPhase: 'down',
  limitSeconds: options.count('limit', 1800),
  watchNodes: false,
};
const tenfold: Load = { ...small, deployments: 10 * small.deployments, lastPhase: 'up' };
const large: Load = {
  ...small,
  nodes: options.count('large-nodes', sized(5000, 20)),
  deployments: options.count('large-deployments', sized(3000, 10)),
  lastPhase: 'up',
  watchNodes: true,
  // The default, an eighth of the heap, ends at about 110,000 such pods.
  maxStoredBytes: '1Gi',
};

// Downloads come first: the private network has no way out.
const program = buildLoadProgram();
const peer = parts.has('kubernetes') ? `; ${kubernetesVersions()}` : '';
enterPrivateNetwork(import.meta.url);
execFileSync('ip', ['address', 'add', `${nodeAddress}/32`, 'dev', 'lo']);

const timedPhases = ['up', 'roll', 'down'] as const;

const sizeOf = ({ nodes, deployments, replicas }: Load): string =>
  `${figure(nodes)} nodes, ${figure(deployments)} Deployments of ${figure(replicas)} pods`;
const phaseOf = (run: Run | undefined, name: Phase['phase']): Phase | undefined =>
  run?.phases.find(({ phase }) => phase === name);
const peakMiB = (run: Run): number => Math.max(...run.phases.map((phase) => phase.peakMiB));
const failures = (run: Run): number => run.phases.reduce((sum, phase) => sum + phase.failures, 0);
const cell = (value: number | undefined): string => (value === undefined ? '' : figure(value));
const secondsCell = (phase: Phase | undefined): string =>
  `${phase?.finished === false ? 'not done after ' : ''}${cell(phase?.seconds)}`;
const secondsRatio = (a: Phase | undefined, b: Phase | undefined): string =>
  a?.finished && b?.finished ? ratio(a.seconds, b.seconds) : '';

async function run(side: 'Balsa' | 'Kubernetes', load: Load): Promise<Run> {
  const result = await runLoad(program, side, load);
  if (result.phases.some((phase) => !phase.finished)) process.exitCode = 1;
  return result;
}

function printComparison(balsa: Run | undefined, kubernetes: Run | undefined): void {
  const row = (title: string, read: (run: Run) => number | undefined): void => {
    const [ours, theirs] = [balsa && read(balsa), kubernetes && read(kubernetes)];
    printRow([title, cell(ours), cell(theirs), ratio(theirs ?? 0, ours ?? 0)]);
  };
  printNote(`${sizeOf(small)}${peer}.`);
  printHeader(['control plane', 'Balsa', 'Kubernetes', 'ratio']);
  for (const name of timedPhases) {
    const [ours, theirs] = [phaseOf(balsa, name), phaseOf(kubernetes, name)];
    printRow([`${name}, s`, secondsCell(ours), secondsCell(theirs), secondsRatio(theirs, ours)]);
  }
  for (const name of timedPhases) row(`${name}, CPU s`, (run) => phaseOf(run, name)?.cpuSeconds);
  for (const name of timedPhases) row(`bystander's get during ${name}, p50 ms`, (run) => phaseOf(run, name)?.p50Ms);
  for (const name of timedPhases) row(`bystander's get during ${name}, p99 ms`, (run) => phaseOf(run, name)?.p99Ms);
  row('peak resident memory, MiB', peakMiB);
  row('failed requests', failures);
}

function printAlone(load: Load, run: Run, furtherRow: readonly [string, string]): void {
  const dropped = [...run.droppedEvents].map(([cause, count]) => `${count.toLocaleString('en')} \`${cause}\``);
  printHeader([sizeOf(load), 'Balsa']);
  printRow(['up, s', secondsCell(phaseOf(run, 'up'))]);
  printRow(furtherRow);
  printRow(["bystander's get during up, p50 ms", cell(phaseOf(run, 'up')?.p50Ms)]);
  printRow(["bystander's get during up, p99 ms", cell(phaseOf(run, 'up')?.p99Ms)]);
  printRow(['peak resident memory, MiB', figure(peakMiB(run))]);
  printRow(['events dropped', dropped.join(', ') || '0']);
  printRow(['failed requests', figure(failures(run))]);
}

const balsa = parts.has('balsa') ? await run('Balsa', small) : undefined;
const kubernetes = parts.has('kubernetes') ? await run('Kubernetes', small) : undefined;
if (balsa !== undefined || kubernetes !== undefined) printComparison(balsa, kubernetes);
if (parts.has('tenfold')) {
  const baseline = balsa ?? (await run('Balsa', { ...small, lastPhase: 'up' }));
  const result = await run('Balsa', tenfold);
  const slowdown = secondsRatio(phaseOf(result, 'up'), phaseOf(baseline, 'up'));
  printAlone(tenfold, result, [`up, against ${figure(small.deployments)} Deployments`, slowdown]);
}
if (parts.has('large')) {
  const result = await run('Balsa', large);
  printAlone(large, result, ['nodes ever NotReady, Unknown or tainted', `${phaseOf(result, 'up')?.unhealthyNodes}`]);
}
