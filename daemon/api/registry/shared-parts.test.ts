import * as fc from 'fast-check';
import t from 'tap';
import { withPartsOf } from '../../apimachinery/shared-parts.ts';
import { deepFreeze } from '../../client/testing/fake-objects.ts';
import { shareWithSiblings } from './shared-parts.ts';

/** Few names and values, so that two of these have parts in common. */
const { json } = fc.letrec((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(null, true, 0, 1, '', 'a'),
    fc.array(tie('json'), { maxLength: 2 }),
    fc.dictionary(fc.constantFrom('a', 'b', 'constructor', '__proto__'), tie('json'), { maxKeys: 3 }),
  ),
}));

t.test('sharing changes neither the text nor its arguments, and an equal value is the model', async (t) => {
  const property = fc.property(json.map(JSON.stringify), json.map(JSON.stringify), (text, modelText) => {
    const [value, model] = [JSON.parse(text), JSON.parse(modelText)];
    deepFreeze([value, model]);
    return JSON.stringify(withPartsOf(value, model)) === text && withPartsOf(JSON.parse(modelText), model) === model;
  });
  await t.resolves(fc.assert(property, { numRuns: 2000 }));
});

t.test('pods of one controller share what is equal', async (t) => {
  const replica = (name, generateName) => ({
    metadata: { name, generateName, labels: { app: 'a' } },
    spec: { nodeName: name, containers: [{ image: 'i' }] },
  });
  const [first] = shareWithSiblings(replica('a-1', 'a-'));
  const [second, reference] = shareWithSiblings(replica('a-2', 'a-'));
  t.strictSame(second, replica('a-2', 'a-'));
  t.equal(second.spec.containers, first.spec.containers);
  t.equal(second.metadata.labels, first.metadata.labels);
  t.equal(reference.deref(), second);
});
