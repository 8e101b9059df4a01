// Gives Balsa and Kubernetes' own programs the same input, prints the differences, and renews the recordings that CI
// replays. docs/internals/testing.md has the parts. The seed chooses the histories, and with --no-recording the
// Services of proxy.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fetched } from '../../harness/fetched-programs.ts';
import { enterPrivateNetwork } from '../../harness/private-network.ts';
import { choose, optionsOf } from '../program.ts';
import { compareAllocations } from './allocations.ts';
import { compareAudit } from './audit.ts';
import { compareCatalogue } from './catalogue.ts';
import { runControlPlane } from './control-plane.ts';
import { compareFields } from './fields.ts';
import { compareHandover } from './handover.ts';
import { compareHistories } from './histories.ts';
import { type Pair, type Part, startPair } from './pair.ts';
import { programPath } from './programs.ts';
import { recordInCopy } from './recordings.ts';
import { Report } from './report.ts';
import { compareScenarios } from './scenarios/compare.ts';
import { compareScripts } from './scripts.ts';
import { compareSurveys } from './surveys.ts';

const onPair =
  (compare: (pair: Pair, only: RegExp) => Promise<void>): Part =>
  ({ withPair, only }) =>
    withPair({}, (pair) => compare(pair, only));

const parts: Readonly<Record<string, Part>> = {
  catalogue: onPair(compareCatalogue),
  scripts: onPair(compareScripts),
  audit: compareAudit,
  surveys: compareSurveys,
  handover: compareHandover,
  'control-plane': onPair(runControlPlane),
  allocations: compareAllocations,
  controllers: compareScenarios('controllers'),
  scheduler: compareScenarios('scheduler'),
  fields: onPair(compareFields),
  histories: onPair(compareHistories),
};

const options = optionsOf('differential');
const [wanted = 'api', pattern = ''] = options.words;
const inventsServices = wanted === 'proxy' && options['no-recording'];
const only = pattern || (inventsServices ? `${options.seed}-${options.seed + 3}` : '');

/** These compare kubelets and proxies, in namespaces of their own: the arguments of node for each run. They run only when they are named. */
const podsProgram = 'test/rigs/differential/node/program.ts';
const inUml = 'test/harness/machines/run-in-uml.ts';
const endsProgram = 'test/rigs/differential/node/ends/program.ts';
const nodeParts: Readonly<Record<string, readonly (readonly string[])[]>> = {
  node: [[podsProgram, only], [podsProgram, '--containerd-2', only], ...(only ? [] : [[endsProgram]])],
  'node-ends': [[endsProgram, only]],
  proxy: [
    ['test/rigs/differential/proxy/program.ts', only],
    [inUml, 'test/integration/network/lab/ipvs-guest.ts', ...(only ? ['build/kube-proxy.jsonl'] : [])],
  ],
  'node-volumes': [['test/rigs/differential/node/volumes/program.ts']],
  'node-cgroup2': [[inUml, podsProgram, '--no-recording', only || '^resources-']],
};

choose([wanted], ['api', ...Object.keys({ ...parts, ...nodeParts })]);
if (options['no-recording']) recordInCopy(`build/differential/${wanted}`);

if (wanted in nodeParts) {
  const inRoot = { cwd: join(import.meta.dirname, '../../..'), stdio: 'inherit' } as const;
  const runs = nodeParts[wanted]!.map((args) => spawnSync(process.execPath, [...process.execArgv, ...args], inRoot));
  process.exit(runs.every(({ status }) => status === 0) ? 0 : 1);
}

// Objects name addresses that are made up, which servers and kubelets may call: all runs again where there is only loopback.
programPath('kube-apiserver');
if (['api', 'control-plane'].includes(wanted)) fetched.helm();
enterPrivateNetwork(import.meta.url);

for (const name of wanted === 'api' ? Object.keys(parts) : [wanted]) {
  console.log(`== ${name}`);
  const report = new Report();
  const directory = mkdtempSync(join(tmpdir(), 'balsa-differential-'));
  try {
    await parts[name]!({
      only: new RegExp(only),
      directory,
      report,
      async withPair(setup, use) {
        const pair = await startPair(setup, report);
        await use(pair).finally(() => pair.stop());
      },
    });
  } finally {
    rmSync(directory, { recursive: true });
  }
  report.printSummary();
  if (!report.isClean) process.exitCode = 1;
}
