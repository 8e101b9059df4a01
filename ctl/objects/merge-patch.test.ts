import * as fc from 'fast-check';
import t from 'tap';
import { applyMergePatch } from '../../daemon/api/patch/merge-patch.ts';
import { mergePatchBetween } from './merge-patch.ts';

t.test('the patch makes one object of the other', async (t) => {
  // RFC 7386 cannot say null as a value: it stands for a field that goes.
  const value = fc.letrec<{ any: unknown; map: Record<string, unknown> }>((tie) => ({
    any: fc.oneof({ maxDepth: 3 }, fc.integer(), fc.string(), fc.boolean(), fc.array(fc.integer()), tie('map')),
    map: fc.dictionary(fc.constantFrom('a', 'b', 'c'), tie('any'), { noNullPrototype: true }),
  }));
  await fc.assert(
    fc.property(value.map, value.map, (before, after) => {
      const patch = mergePatchBetween(before, after);
      t.strictSame(patch === undefined ? before : applyMergePatch(before, patch), after);
    }),
    { numRuns: 300 },
  );
});
