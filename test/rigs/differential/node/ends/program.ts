// node --import=tsx test/rigs/differential/node/ends/program.ts [--only=kubelet|balsa] [<pattern of nodes>]: has a real kubelet end pods in each
// of ways.ts, records what it does, and prints how Balsa's differs. `--only=balsa` compares with the last recording.
import { parseArgs } from 'node:util';
import { enterPrivateNetwork } from '../../../../harness/private-network.ts';
import { programPath } from '../../programs.ts';
import { Report } from '../../report.ts';
import type { Observation } from '../observe.ts';
import { differences, writeObservations } from '../recording.ts';
import { expectedOn, reasonFor } from './known-differences.ts';
import { recordingOf, runEnds } from './run.ts';
import { nodePlans } from './ways.ts';

const { values, positionals } = parseArgs({ options: { only: { type: 'string' } }, allowPositionals: true });
const timeoutMs = 300_000;
/** A kubelet is taken to have finished a stage when nothing has changed for this long. */
const steadyMs = 12_000;
const isSteady = (seen: Observation, ms: number): boolean => !('never' in seen) && ms >= steadyMs;

// Downloads come first: the private network has no way out.
if (values.only !== 'balsa') programPath('kubelet');
enterPrivateNetwork(import.meta.url);

async function record(node: string): Promise<void> {
  const seen = await runEnds(node, { side: 'kubelet', timeoutMs, isFinal: (_title, one, ms) => isSteady(one, ms) });
  writeObservations(recordingOf(node), seen);
  for (const [title, { never }] of seen) {
    if (never === undefined) continue;
    console.log(`${title}: the kubelet did not get there`);
    process.exitCode = 1;
  }
}

async function compare(node: string): Promise<void> {
  const theirs = expectedOn(node);
  const isFinal = (title: string, seen: Observation, ms: number): boolean =>
    isSteady(seen, ms) || (ms >= 2000 && differences(seen, theirs.get(title)).every((line) => reasonFor(title, line)));
  const report = new Report(reasonFor);
  for (const [title, seen] of await runEnds(node, { side: 'balsa', timeoutMs, isFinal }))
    report.add(title, differences(seen, theirs.get(title)));
  report.printSummary();
  if (!report.isClean) process.exitCode = 1;
}

for (const node of Object.keys(nodePlans).filter((name) => new RegExp(positionals[0] ?? '').test(name))) {
  console.log(`== the ends of pods: ${node}`);
  if (values.only !== 'balsa') await record(node);
  if (values.only !== 'kubelet') await compare(node);
}
