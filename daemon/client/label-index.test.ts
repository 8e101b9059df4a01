import * as fc from 'fast-check';
import t from 'tap';
import { equalJson } from '../apimachinery/json-value.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import { IndexedCache } from './indexed-cache.ts';
import { selectedBy, selecting, specSelector } from './label-index.ts';
import { staticInformer } from './testing/static-informer.ts';

const key = fc.constantFrom('a', 'a.b', 'b', 'c');
const value = fc.constantFrom('', '1', '12');
const labels = fc.dictionary(key, value, { maxKeys: 4 });
const expression = fc.oneof(
  fc.record({ key, operator: fc.constantFrom('In', 'NotIn'), values: fc.array(value, { minLength: 1, maxLength: 2 }) }),
  fc.record({ key, operator: fc.constantFrom('Exists', 'DoesNotExist') }),
);
const selector = fc.record({
  matchLabels: fc.dictionary(key, value, { maxKeys: 2 }),
  matchExpressions: fc.array(expression, { maxLength: 1 }),
});
const object = fc.record({
  metadata: fc.record({ namespace: fc.constantFrom('x', 'y'), name: fc.nat(5).map(String), labels }),
  spec: fc.record({ selector: fc.option(selector, { nil: undefined }) }),
});
const sameObjects = (one, other) => equalJson(one.map(keyOf).sort(), other.map(keyOf).sort());

t.test('the indexes find what a scan finds, through updates and deletions', async (t) => {
  const steps = fc.array(fc.tuple(object, fc.nat(4), object), { minLength: 10, maxLength: 30 });
  const property = fc.property(steps, (all) => {
    const cache = new IndexedCache();
    const informer = staticInformer(cache);
    return all.every(([changed, action, probe]) => {
      if (action === 0) cache.delete(keyOf(changed));
      else cache.set(keyOf(changed), changed);
      const { namespace, labels } = probe.metadata;
      const scan = (matches) => cache.list(namespace).filter(matches);
      const selected = scan((one) => specSelector(probe).matches(one.metadata.labels));
      const selectors = scan((one) => specSelector(one).matches(labels));
      return (
        sameObjects(selectedBy(informer, namespace, specSelector(probe)), selected) &&
        sameObjects(selecting(informer, specSelector, probe), selectors)
      );
    });
  });
  await t.resolves(fc.assert(property, { numRuns: 100 }));
});

const web = (name, selector = { matchLabels: { app: 'web' } }) => ({
  metadata: { namespace: 'x', name, labels: { app: 'web' } },
  spec: { selector },
});

t.test('an update keeps the order, so that lists made from it are not rewritten', async (t) => {
  const cache = new IndexedCache();
  const names = () => selectedBy(staticInformer(cache), 'x', specSelector(web(''))).map(keyOf);
  for (const name of ['a', 'b', 'a']) {
    cache.set(`x/${name}`, web(name));
    names();
  }
  t.same(names(), ['x/a', 'x/b']);
});

t.test('an invalid selector harms no other', async (t) => {
  const cache = new IndexedCache();
  cache.set('x/bad', web('bad', { matchLabels: { app: 'not valid!' } }));
  cache.set('x/good', web('good'));
  t.same(selecting(staticInformer(cache), specSelector, web('pod')).map(keyOf), ['x/good']);
});
