import { choose, optionsOf } from '../program.ts';
import { runFuzzer, targets } from './fuzzer.ts';

const options = optionsOf('fuzz');
// For libFuzzer, 0 seconds are no limit.
const seconds = Math.max(1, Math.round(options.minutes * 60));
for (const target of choose(options.words, targets)) {
  const { passed, output } = runFuzzer(target, [`-max_total_time=${seconds}`, `-seed=${options.seed}`]);
  console.log(
    `${target}: ${passed ? (/Done \d+ runs.*/.exec(output)?.[0] ?? 'no finding') : `FAILED\n${output.slice(-3000)}`}`,
  );
  if (!passed) process.exitCode = 1;
}
