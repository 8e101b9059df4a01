import * as fc from 'fast-check';
import t from 'tap';
import { compactCopy } from './compact-copy.ts';

const frozen = (text) => JSON.parse(text, (_name, value) => Object.freeze(value));

// Few names and values, so that parts are often equal, or nearly so.
const { json } = fc.letrec((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, 0, '0', '', '__proto__'),
    fc.array(tie('json'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('a', 'b', '0', '__proto__'), tie('json'), { maxKeys: 3 }),
  ),
}));

t.test('the copy is encoded as the value is, and nothing else is written to', async (t) => {
  const samples = await fc.sample(fc.tuple(json, json, json), { numRuns: 2000 });
  const wrong = samples.find((sample) => {
    const [value, ...models] = frozen(JSON.stringify(sample));
    return JSON.stringify(compactCopy(value, models)) !== JSON.stringify(value);
  });
  t.equal(wrong, undefined);
});

t.test('equal parts are those of a model, or of the item before', async (t) => {
  const models = [{ labels: { app: 'a' } }, { ports: [{ port: 80 }] }];
  const endpoints = ['a', 'b'].map((name) => ({ name, conditions: { ready: true } }));
  const copy = compactCopy({ labels: { app: 'a' }, ports: [{ port: 80 }], endpoints }, models);
  t.equal(copy.labels, models[0].labels);
  t.equal(copy.ports, models[1].ports);
  t.equal(copy.endpoints[1].conditions, copy.endpoints[0].conditions);
});
