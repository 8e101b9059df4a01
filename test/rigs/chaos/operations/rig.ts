import { withCleanUp } from '../../../bench/common/clean-up.ts';
import { programsIn } from '../../../harness/test-node.ts';
import { previousRelease, programsOf } from '../../../stacks/release.ts';
import { finish, log, optionsOf, seedsOf } from '../../program.ts';
import { runSequence } from './sequence.ts';

const options = optionsOf('operations');
const steps = /^\d+$/.test(options.steps) ? Number(options.steps) : options.steps.split(',');
const programs = programsIn(options.dist);

const failed: number[] = [];
for (const seed of seedsOf(options)) {
  const logSeed = (line: string): void => log(`seed ${seed}: ${line}`);
  const release = seed % 3 === 0 ? programsOf(previousRelease, process.execPath) : undefined;
  const logsTo = `${options.out}/${seed}`;
  try {
    await withCleanUp((scope) => runSequence(scope, { seed, steps, programs, release, logsTo, log: logSeed }));
    logSeed('passed');
  } catch (error) {
    failed.push(seed);
    logSeed(`FAILED, with logs in ${logsTo}: ${error}`);
  }
}
console.log(`failed seeds: ${failed.join(', ') || 'none'}`);
finish(failed.length === 0);
