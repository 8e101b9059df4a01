// npm run test:differential [-- <part> [<pattern>]]: tells Balsa and Kubernetes' own API server the same, and prints how their answers differ.

import { spawnSync } from 'node:child_process';
import { compareCatalogue } from './catalogue.ts';
import { runControlPlane } from './control-plane.ts';
import { compareFields } from './fields.ts';
import { compareHistories } from './histories.ts';
import { type Pair, startPair } from './pair.ts';
import { programPath } from './programs.ts';
import { compareScripts } from './scripts.ts';

const parts: Readonly<Record<string, (pair: Pair, only: RegExp) => Promise<void>>> = {
  catalogue: compareCatalogue,
  scripts: compareScripts,
  'control-plane': runControlPlane,
  fields: compareFields,
  histories: compareHistories,
};

const [wanted, only = ''] = process.argv.slice(2);
if (wanted !== undefined && !(wanted in parts))
  throw new Error(`${wanted} is none of ${Object.keys(parts).join(', ')}`);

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
  const pair = await startPair(name === 'scripts');
  try {
    await parts[name]!(pair, new RegExp(only));
  } finally {
    await pair.stop();
  }
  pair.report.printSummary();
  if (!pair.report.isClean) process.exitCode = 1;
}
