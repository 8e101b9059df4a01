import t from 'tap';
import { sampleInCi } from '../harness/short-form.ts';
import { runFuzzer, targets } from '../rigs/fuzz/fuzzer.ts';

/** A few seconds for each parser; `npm run fuzz` goes on for longer. */
// It runs at low priority, with what the other tests leave of the cores.
t.setTimeout(3_600_000);

for (const target of sampleInCi(targets, 2))
  await t.test(`${target} survives the fuzzer`, async (t) => {
    const { passed, output } = runFuzzer(target, ['-runs=10000', '-seed=1'], true);
    t.ok(passed, 'no finding', passed ? {} : { output: output.slice(-3000) });
    t.match(output, /new_units_added: +[1-9]/, 'coverage guides it');
  });
