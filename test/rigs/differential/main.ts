// npm run test:differential [-- <part> [<pattern>]]: tells Balsa and Kubernetes' own API server the same, and prints how their answers differ.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nodeProgram } from '../../bench/common/kubernetes-node.ts';
import { compareAllocations } from './allocations.ts';
import { compareAudit } from './audit.ts';
import { compareCatalogue } from './catalogue.ts';
import { runControlPlane } from './control-plane.ts';
import { compareFields } from './fields.ts';
import { compareHandover } from './handover.ts';
import { compareHistories } from './histories.ts';
import { mutatingPolicyFlags } from './kube-apiserver.ts';
import { type Pair, type Part, type Setup, startPair } from './pair.ts';
import { programPath } from './programs.ts';
import { Report } from './report.ts';
import { compareScenarios } from './scenarios/compare.ts';
import { compareScripts } from './scripts.ts';
import { compareSurveys } from './surveys.ts';

const onPair =
  (compare: (pair: Pair, only: RegExp) => Promise<void>, setup: Setup = {}): Part =>
  ({ withPair, only }) =>
    withPair(setup, (pair) => compare(pair, only));

const parts: Readonly<Record<string, Part>> = {
  catalogue: onPair(compareCatalogue),
  scripts: onPair(compareScripts, { flags: mutatingPolicyFlags }),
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

const [wanted, only = ''] = process.argv.slice(2);

/** These compare kubelets and proxies, in namespaces of their own: the arguments of node for each run. They run only when they are named. */
const nodeMain = 'test/rigs/differential/node/main.ts';
const endsMain = 'test/rigs/differential/node/ends/main.ts';
const nodeParts: Readonly<Record<string, readonly (readonly string[])[]>> = {
  node: [[nodeMain, only], [nodeMain, '--containerd-2', only], ...(only ? [] : [[endsMain]])],
  'node-ends': [[endsMain, only]],
  proxy: [
    ['test/rigs/differential/proxy/main.ts', only],
    [
      'scripts/test-in-qemu.mjs',
      '--precompile',
      'test/integration/network/lab/ipvs-guest.ts',
      ...(only ? ['build/kube-proxy.jsonl'] : []),
    ],
  ],
  'node-volumes': [['test/rigs/differential/node/volumes/main.ts']],
  'node-cgroup2': [['scripts/test-in-qemu.mjs', nodeMain, '--no-recording', only || '^resources-']],
};

if (wanted !== undefined && wanted in nodeParts) {
  nodeProgram('kubelet');
  const options = { cwd: fileURLToPath(new URL('../../..', import.meta.url)), stdio: 'inherit' } as const;
  const runs = nodeParts[wanted]!.map((args) => spawnSync(process.execPath, [...process.execArgv, ...args], options));
  process.exit(runs.every(({ status }) => status === 0) ? 0 : 1);
}
if (wanted !== undefined && !(wanted in parts))
  throw new Error(`${wanted} is none of ${Object.keys({ ...parts, ...nodeParts }).join(', ')}`);

// Objects name addresses that are made up, which servers and kubelets may call: all runs again where there is only loopback.
if (process.env['BALSA_ISOLATED'] === undefined) {
  programPath('kube-apiserver');
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const { status, error } = spawnSync(
    'unshare',
    ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...again],
    { stdio: 'inherit', env: { ...process.env, BALSA_ISOLATED: '1' } },
  );
  if (error !== undefined) throw error;
  process.exit(status ?? 1);
}

for (const name of wanted === undefined ? Object.keys(parts) : [wanted]) {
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
