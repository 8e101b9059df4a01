// node --import=tsx test/rigs/differential/node/volumes/program.ts [--only=kubelet|balsa]: takes a real kubelet through steps.ts, records what
// it does, and prints how Balsa's differs. `--only=balsa` compares with the last recording.
import { parseArgs } from 'node:util';
import { enterPrivateNetwork } from '../../../../harness/private-network.ts';
import { programPath } from '../../programs.ts';
import { Report } from '../../report.ts';
import type { Observation } from '../observe.ts';
import { differences, readObservations, writeObservations } from '../recording.ts';
import { expected, reasonFor } from './known-differences.ts';
import { recording, runSteps } from './run.ts';

const { only } = parseArgs({ options: { only: { type: 'string' } } }).values;
const timeoutMs = 90_000;
/** A kubelet is taken to have finished a step when nothing has changed for this long. */
const steadyMs = 12_000;

// Downloads come first: the private network has no way out.
if (only !== 'balsa') programPath('kubelet');
enterPrivateNetwork(import.meta.url);

if (only !== 'balsa') {
  const seen = await runSteps(
    { side: 'kubelet', timeoutMs, isFinal: (_title, _seen, ms) => ms >= steadyMs },
    (title, { never }) => {
      console.log(`${title}: ${never === undefined ? 'recorded' : `the kubelet did not get there: ${never}`}`);
      if (never !== undefined) process.exitCode = 1;
    },
  );
  writeObservations(recording, seen);
}

if (only !== 'kubelet') {
  const theirs = expected(readObservations(recording));
  const report = new Report(reasonFor);
  const isFinal = (title: string, seen: Observation, ms: number): boolean =>
    ms >= steadyMs || differences(seen, theirs.get(title)).every((line) => reasonFor(title, line));
  await runSteps({ side: 'balsa', timeoutMs, isFinal }, (title, seen) =>
    report.add(title, differences(seen, theirs.get(title))),
  );
  report.printSummary();
  if (!report.isClean) process.exitCode = 1;
}
