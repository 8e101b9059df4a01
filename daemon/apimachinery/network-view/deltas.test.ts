import * as fc from 'fast-check';
import t from 'tap';
import { applyDelta, DeltaBatch, deltaOf } from './deltas.ts';
import { deltasIn, encodeBatch, readFrames } from './frames.ts';

const endpoint = fc.record({ addresses: fc.constantFrom(['1'], ['2'], ['3']), hostname: fc.constantFrom('a', 'b') });
const slice = fc.record({
  metadata: fc.record({ uid: fc.constantFrom('x', 'y') }),
  endpoints: fc.array(endpoint, { maxLength: 3 }),
});
const history = fc.array(fc.option(slice, { nil: undefined }), { minLength: 2, maxLength: 6 });
const onNode = (object) => object && applyDelta(undefined, deltaOf('key', object));

t.test('a batch brings the state at any of its revisions to the last', async (t) => {
  await fc.assert(
    fc.property(history, (states) => {
      const batch = new DeltaBatch();
      for (let at = 1; at < states.length; at++) batch.add('key', states[at - 1], states[at]);
      const last = JSON.stringify(onNode(states.at(-1)));
      return states.every((state) => JSON.stringify([...batch.deltas()].reduce(applyDelta, onNode(state))) === last);
    }),
    { numRuns: 2000 },
  );
  t.pass();
});

t.test('a large batch is several frames, which are read from chunks of any size', async (t) => {
  const deltas = Array.from({ length: 5000 }, (_, index) => [`ä/${index}`, { metadata: { uid: crypto.randomUUID() } }]);
  const bytes = Buffer.concat(await encodeBatch(deltas, 2 ** 40));
  for (const size of [7_001, bytes.length]) {
    const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    );
    const frames = await Array.fromAsync(readFrames(chunks));
    t.same(
      frames.map(({ revision }) => revision),
      [0, 0, 0, 2 ** 40],
    );
    t.equal(JSON.stringify(frames.flatMap(deltasIn)), JSON.stringify(deltas));
  }
});
