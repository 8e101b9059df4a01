import t from 'tap';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { sampleInCi } from '../../harness/short-form.ts';
import { Schedule } from './schedule.ts';
import { variants } from './variants.ts';

t.setTimeout(3_600_000);

const allSeeds = Array.from({ length: 700 }, (_, index) => (seed - 1) * 700 + index + 1);
const seeds = sampleInCi(allSeeds, 3);

t.test(`${seeds.length} schedules hold`, async (t) => {
  let answered = 0;
  for (const seed of seeds) {
    try {
      answered += new Schedule(seed).run().answered;
    } catch (error) {
      t.fail(`npm run rig -- raft --seed ${seed} --trace`, { error });
      return;
    }
  }
  t.ok(answered > 3 * seeds.length, 'clients got answers');
});

t.test('broken variants are caught', async (t) => {
  for (const variant of sampleInCi(variants, 4)) {
    let caught: string | undefined;
    const from = variant.from ?? 1;
    for (let seed = from; seed < from + variant.within && caught === undefined; seed++) {
      try {
        new Schedule(seed, variant).run();
      } catch (error) {
        caught = `seed ${seed}: ${error instanceof Error ? error.message : error}`;
      }
    }
    t.ok(caught, variant.name, { caught });
  }
});
