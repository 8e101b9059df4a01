import { cachedDataVersionTag } from 'node:v8';
import t from 'tap';
import { bundled } from '../../../scripts/archive/bundled.ts';
import { countBuffersWithHeap } from './external-memory.ts';
import { optimizeOnlyHotCode } from './late-optimization.ts';

t.test("the archive's Node is one that has the V8 flags", async (t) => {
  t.match(bundled.programs.node.version, /^26\./, 'for another, check the flags and update v8-flags.ts');
});

for (const setFlag of [countBuffersWithHeap, optimizeOnlyHotCode])
  t.test(`${setFlag.name} changes a flag on Node 26, and on no other`, async (t) => {
    // The tag includes a hash of V8's flags.
    const before = cachedDataVersionTag();
    setFlag();
    t.equal(cachedDataVersionTag() !== before, /^26\./.test(process.versions.node));
  });
