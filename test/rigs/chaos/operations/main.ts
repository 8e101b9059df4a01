/** `npm run test:operations`: seeded sequences of operations on a real cluster. docs/internals/testing.md has the options. */
import { parseArgs } from 'node:util';
import { programsIn, requireRoot } from '../../../harness/test-node.ts';
import { previousRelease, programsOf } from '../../../stacks/release.ts';
import { runSequence } from './sequence.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '0' },
    steps: { type: 'string', default: '8' },
    dist: { type: 'string' },
  },
});
if (!/^\d+$/.test(values.seed) || !(Number(values.minutes) >= 0)) throw new Error('--seed and --minutes take numbers');
requireRoot();

const steps = /^\d+$/.test(values.steps) ? Number(values.steps) : values.steps.split(',');
const programs = values.dist === undefined ? undefined : programsIn(values.dist);
let cleanUp = async (): Promise<void> => {};
function teardown(handler: () => Promise<void>): void {
  let cleaning: Promise<void> | undefined;
  cleanUp = () => (cleaning ??= handler());
}
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void cleanUp().then(() => process.exit(130)));

const end = Date.now() + Number(values.minutes) * 60_000;
const failed: number[] = [];
let seed = Number(values.seed);
do {
  const log = (line: string): void =>
    void process.stdout.write(`${new Date().toISOString().slice(11, 19)} seed ${seed}: ${line}\n`);
  const release = seed % 3 === 0 ? programsOf(previousRelease, process.execPath) : undefined;
  const logsTo = `build/operations/${seed}`;
  try {
    await runSequence({ teardown }, { seed, steps, programs, release, logsTo, log });
    log('passed');
  } catch (error) {
    failed.push(seed);
    log(`FAILED, with logs in ${logsTo}: ${error}`);
  }
  await cleanUp();
  seed++;
} while (Date.now() < end);
process.stdout.write(`${seed - Number(values.seed)} seeds; failed: ${failed.join(', ') || 'none'}\n`);
process.exit(failed.length === 0 ? 0 : 1);
