import t from 'tap';
import { Schedule } from './schedule.ts';
import { variants } from './variants.ts';

t.setTimeout(3_600_000);

t.test('700 schedules hold', async (t) => {
  let answered = 0;
  for (let seed = 1; seed <= 700; seed++) {
    try {
      answered += new Schedule(seed).run().answered;
    } catch (error) {
      t.fail(`npm run simulate -- --seed ${seed} --trace`, { error });
      return;
    }
  }
  t.ok(answered > 2000, 'clients got answers');
});

t.test('every broken variant is caught', async (t) => {
  for (const variant of variants) {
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
