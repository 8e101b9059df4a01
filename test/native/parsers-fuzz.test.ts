import t from 'tap';
import { seed } from '../../daemon/lib/testing/seed.ts';
import { runFuzzer, targets } from '../rigs/fuzz/fuzzer.ts';

/** A few seconds for each parser; `npm run rig -- fuzz` goes on for longer. */
t.setTimeout(3_600_000);

for (const target of targets)
  await t.test(`${target} survives the fuzzer`, async (t) => {
    const { passed, output } = runFuzzer(target, ['-runs=10000', `-seed=${seed}`], true);
    t.ok(passed, 'no finding', passed ? {} : { output: output.slice(-3000) });
    t.match(output, /new_units_added: +[1-9]/, 'coverage guides it');
  });
