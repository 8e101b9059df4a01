// A whole control plane under simulated kubelets and Deployments: Balsa beside Kubernetes and the previous release, then Balsa alone at larger sizes.
//
// A Go program plays the kubelets, without watches or containers. It creates Deployments with a Service each (up),
// changes their image (roll), and deletes their namespaces (down). A bystander gets one object every 20 ms.
// Kubernetes' controllers and scheduler may send 5,000 requests a second.
import { programPath } from '../rigs/differential/programs.ts';
import { previousRelease } from '../stacks/release.ts';
import { clusterOptions } from './cluster/options.ts';
import { buildLoadProgram, type Load, longestStall, type Phase, type Run, runLoad } from './cluster/run-load.ts';
import { enterControlPlaneNetwork, kubernetesVersions, programsOf } from './common/control-planes.ts';
import { figure, printHeader, printNote, printRow, ratio } from './common/markdown.ts';
import { releasePrograms, withOwnAddons } from './common/release.ts';

const { parts, runCount, shapes, large } = clusterOptions();

// Downloads come first: the private network has no way out.
const program = buildLoadProgram();
programPath('kubectl');
const peer = parts.has('kubernetes') ? `; ${kubernetesVersions()}` : '';
const release = parts.has('release') ? releasePrograms(previousRelease) : undefined;
enterControlPlaneNetwork(import.meta.url);

const timedPhases = ['up', 'roll', 'down'] as const;

const sizeOf = ({ nodes, deployments, replicas }: Load): string =>
  `${figure(nodes)} nodes, ${figure(deployments)} Deployments of ${figure(replicas)} pods`;
const phaseOf = (run: Run, name: Phase['phase']): Phase | undefined => run.phases.find(({ phase }) => phase === name);
const peakMiB = (run: Run): number => Math.max(...run.phases.map((phase) => phase.peakMiB));
const failures = (run: Run): number => run.phases.reduce((sum, phase) => sum + phase.failures, 0);
const cell = (value: number | undefined): string => (value === undefined ? '' : figure(value));

/** Of the runs that have the figure. */
function median(runs: readonly Run[], read: (run: Run) => number | undefined): number | undefined {
  const values = runs.flatMap((run) => read(run) ?? []).sort((a, b) => a - b);
  return values.length === 0 ? undefined : (values[values.length >> 1]! + values[(values.length - 1) >> 1]!) / 2;
}

const seconds = (runs: readonly Run[], name: Phase['phase']): number | undefined =>
  median(runs, (run) => phaseOf(run, name)?.seconds);
const timedOut = (runs: readonly Run[], name: Phase['phase']): boolean =>
  runs.some((run) => phaseOf(run, name)?.finished === false);
const secondsCell = (runs: readonly Run[], name: Phase['phase']): string =>
  `${timedOut(runs, name) ? 'not done after ' : ''}${cell(seconds(runs, name))}`;
const secondsRatio = (a: readonly Run[], b: readonly Run[], name: Phase['phase']): string =>
  timedOut([...a, ...b], name) ? '' : ratio(seconds(a, name) ?? 0, seconds(b, name) ?? 0);

async function run(side: 'Balsa' | 'Kubernetes', load: Load): Promise<Run> {
  const result = await runLoad(program, side, load);
  if (result.phases.some((phase) => !phase.finished)) process.exitCode = 1;
  return result;
}

function printComparison(load: Load, balsa: readonly Run[], kubernetes: readonly Run[]): void {
  const row = (title: string, read: (run: Run) => number | undefined): void => {
    const [ours, theirs] = [median(balsa, read), median(kubernetes, read)];
    printRow([title, cell(ours), cell(theirs), ratio(theirs ?? 0, ours ?? 0)]);
  };
  printNote(`${sizeOf(load)}${peer}${runCount > 1 ? `; medians of ${runCount} runs` : ''}.`);
  printHeader(['control plane', 'Balsa', 'Kubernetes', 'ratio']);
  for (const name of timedPhases)
    printRow([
      `${name}, s`,
      secondsCell(balsa, name),
      secondsCell(kubernetes, name),
      secondsRatio(kubernetes, balsa, name),
    ]);
  for (const name of timedPhases) row(`${name}, CPU s`, (run) => phaseOf(run, name)?.cpuSeconds);
  for (const name of timedPhases) row(`bystander's get during ${name}, p50 ms`, (run) => phaseOf(run, name)?.p50Ms);
  for (const name of timedPhases) row(`bystander's get during ${name}, p99 ms`, (run) => phaseOf(run, name)?.p99Ms);
  for (const name of timedPhases)
    printRow([`longest stall during ${name}`, longestStall(balsa.map((run) => phaseOf(run, name))), '', '']);
  row('peak resident memory, MiB', peakMiB);
  const failed = (runs: readonly Run[]): string => runs.map(failures).join(', ');
  printRow(['failed requests', failed(balsa), failed(kubernetes), '']);
}

function printAlone(load: Load, run: Run, furtherRow: readonly [string, string]): void {
  const dropped = [...run.droppedEvents].map(([cause, count]) => `${count.toLocaleString('en')} \`${cause}\``);
  printHeader([sizeOf(load), 'Balsa']);
  printRow(['up, s', secondsCell([run], 'up')]);
  printRow(furtherRow);
  printRow(["bystander's get during up, p50 ms", cell(phaseOf(run, 'up')?.p50Ms)]);
  printRow(["bystander's get during up, p99 ms", cell(phaseOf(run, 'up')?.p99Ms)]);
  printRow(['longest stall during up', longestStall([phaseOf(run, 'up')])]);
  printRow(['peak resident memory, MiB', figure(peakMiB(run))]);
  printRow(['events dropped', dropped.join(', ') || '0']);
  printRow(['failed requests', figure(failures(run))]);
}

/** Each replica has two lives: one from up to roll, and one from roll to down. */
function cpuMsPerLife({ deployments, replicas }: Load, run: Run): number | undefined {
  const phases = timedPhases.map((name) => phaseOf(run, name));
  if (!phases.every((phase) => phase?.finished)) return undefined;
  return (1000 * phases.reduce((sum, phase) => sum + phase!.cpuSeconds, 0)) / (2 * deployments * replicas);
}

const results = shapes.map((load) => ({ load, balsa: [] as Run[], kubernetes: [] as Run[] }));
// Round by round, so that a slow minute of the machine does not hit all runs of one shape.
for (let round = 1; round <= runCount && (parts.has('balsa') || parts.has('kubernetes')); round++) {
  for (const { load, balsa, kubernetes } of results) {
    console.error(`Run ${round} of ${runCount}: ${sizeOf(load)}`);
    if (parts.has('balsa')) balsa.push(await run('Balsa', load));
    if (parts.has('kubernetes')) kubernetes.push(await run('Kubernetes', load));
    if (round === runCount) printComparison(load, balsa, kubernetes);
  }
}
if (release !== undefined) {
  printHeader(["the control plane's CPU ms for a pod's life", 'Balsa', previousRelease.version, 'share']);
  for (const load of shapes) {
    // The release is built with the host's RocksDB, so both sides use that.
    const sides = [withOwnAddons(programsOf(load.tree)), release].map((programs) => ({ programs, runs: [] as Run[] }));
    for (let round = 0; round < runCount; round++)
      for (const { programs, runs } of sides)
        runs.push(await run('Balsa', { ...load, programs, profileDirectory: undefined }));
    const [ours, theirs] = sides.map(({ runs }) => median(runs, (run) => cpuMsPerLife(load, run)));
    printRow([sizeOf(load), cell(ours), cell(theirs), ours && theirs ? `${Math.round((100 * ours) / theirs)}%` : '']);
  }
}
if (parts.has('tenfold')) {
  const { load, balsa } = results.at(-1)!;
  const baseline = balsa.length > 0 ? balsa : [await run('Balsa', { ...load, lastPhase: 'up' })];
  const tenfold: Load = { ...load, deployments: 10 * load.deployments, lastPhase: 'up' };
  const result = await run('Balsa', tenfold);
  printAlone(tenfold, result, [
    `up, against ${figure(load.deployments)} Deployments`,
    secondsRatio([result], baseline, 'up'),
  ]);
}
if (parts.has('large')) {
  const result = await run('Balsa', large);
  printAlone(large, result, ['nodes ever NotReady, Unknown or tainted', cell(phaseOf(result, 'up')?.unhealthyNodes)]);
}
