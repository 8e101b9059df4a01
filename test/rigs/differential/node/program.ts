// node --import=tsx test/rigs/differential/node/program.ts [--containerd-2] [--only=kubelet|balsa] [--no-recording] [<pattern>]: gives the pods whose names
// match to a real kubelet, records what it does, and prints how Balsa's differs. `--only=balsa` compares with the last recording.
import { parseArgs } from 'node:util';
import { runtimeName } from '../../../harness/other-runtime.ts';
import { enterPrivateNetwork } from '../../../harness/private-network.ts';
import { shippedPrograms } from '../../../stacks/programs.ts';
import { programPath } from '../programs.ts';
import { Report } from '../report.ts';
import { readCases } from './cases.ts';
import { reasonFor } from './known-differences.ts';
import { differences, ownStack, readObservations, writeObservations } from './recording.ts';
import { runCases } from './run.ts';
import { adaptedTo } from './runtime-differences.ts';

const { values, positionals } = parseArgs({
  options: { 'containerd-2': { type: 'boolean' }, only: { type: 'string' }, 'no-recording': { type: 'boolean' } },
  allowPositionals: true,
});
const slowness = Number(process.env['BALSA_LAB_SLOWNESS'] ?? 1);
const timeoutMs = 180_000 * slowness;
/** A kubelet is taken to have finished with a pod that has not changed for this long. */
const steadyMs = 10_000 * Math.min(slowness, 4);

// Downloads come first: the private network has no way out.
if (values.only !== 'balsa') programPath('kubelet');
if (values['containerd-2']) Object.assign(process.env, await shippedPrograms());
enterPrivateNetwork(import.meta.url);

const stack = ownStack();
const allCases = readCases().map((one) => adaptedTo(runtimeName, one));
const cases = allCases.filter(({ name }) => new RegExp(positionals[0] ?? '').test(name));
console.log(`== ${stack}`);
let theirs = readObservations(stack);

if (values.only !== 'balsa') {
  const fresh = await runCases({ side: 'kubelet', cases, timeoutMs, isFinal: (_title, _seen, ms) => ms >= steadyMs });
  const inOrder = allCases.flatMap((one) =>
    [...(cases.includes(one) ? fresh : theirs)].filter(([title]) => title.startsWith(`${one.name} `)),
  );
  theirs = new Map(inOrder);
  if (!values['no-recording']) writeObservations(stack, theirs);
  for (const [title, { never }] of fresh) {
    if (never === undefined) continue;
    console.log(`${title}: the kubelet did not get there: ${JSON.stringify(never)}`);
    process.exitCode = 1;
  }
}

if (values.only !== 'kubelet') {
  const ours = await runCases({
    side: 'balsa',
    cases,
    timeoutMs,
    isFinal: (title, seen, ms) =>
      ms >= steadyMs * (differences(seen, theirs.get(title)).every((line) => reasonFor(title, line)) ? 1 : 3),
  });
  const report = new Report(reasonFor);
  for (const [title, seen] of ours) report.add(title, differences(seen, theirs.get(title)));
  report.printSummary();
  if (!report.isClean) process.exitCode = 1;
}
