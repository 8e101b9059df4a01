import t from 'tap';
import { LiveFacts } from './live-facts.ts';

async function attempts(reach: string, number: number) {
  const facts = new LiveFacts(undefined, 0, reach);
  let runs = 0;
  const settled = await facts.settle(() => {
    for (let index = 0; index < number; index++)
      facts.attempt({ what: `check ${index}`, run: async () => ++runs, outcome: String });
  });
  return [runs, settled.checked.length, settled.notChecked.length];
}

t.test('active checks are bounded, and those beyond the limit are reported', async (t) => {
  t.strictSame(await attempts('all', 100), [60, 60, 40]);
});

t.test('a passive run makes none', async (t) => {
  for (const reach of ['read', 'connect']) t.strictSame(await attempts(reach, 1), [0, 0, 0]);
});
