import { cachedDataVersionTag } from 'node:v8';
import t from 'tap';
import { nodePackage } from '../../scripts/archive/node.ts';
import { countBuffersWithHeap } from './external-memory.ts';
import { optimizeOnlyHotCode } from './late-optimization.ts';

t.test("the archive's Node is the one on which the V8 flags were measured", async (t) => {
  t.match(nodePackage, /^nodejs=24\./, 'for another, measure and update external-memory.ts and late-optimization.ts');
});

for (const setFlag of [countBuffersWithHeap, optimizeOnlyHotCode])
  t.test(`${setFlag.name} changes a flag on Node 24, and on no other`, async (t) => {
    // The tag includes a hash of V8's flags.
    const before = cachedDataVersionTag();
    setFlag();
    t.equal(cachedDataVersionTag() !== before, process.versions.node.startsWith('24.'));
  });
