import t from 'tap';
import { nextStep } from '../../../daemon/volumes/replication/rules/arbiter.ts';
import { explore } from './explore.ts';
import { variants } from './variants.ts';

t.setTimeout(600_000);

await t.test('the invariants hold with any two faults', async (t) => {
  t.equal(explore(nextStep, 2).violation, undefined);
});

await t.test('the check notices a missing rule', async (t) => {
  t.match(explore(variants['resumes-unasked'], 1).violation?.invariant, /acknowledge/);
  t.match(explore(variants['trusts-unfinished-resync'], 2).violation?.invariant, /acknowledge/);
  t.match(explore(variants['never-invites'], 0).violation?.invariant, /heal/);
});
