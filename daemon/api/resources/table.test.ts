import t from 'tap';
import { apiFacts, resourceFacts } from '../../apimachinery/codec/schema.ts';
import { resourceRows } from './table.ts';

/** Groups whose versions beside the stable one are off unless asked for. */
const stable = /^v\d+$/;

t.test('every stable kind that can be stored has a row, once', async (t) => {
  const served = resourceRows.map(({ handle }) => `${handle.group}/${handle.version}/${handle.resource}`);
  t.equal(new Set(served).size, served.length);
  const storable = Object.entries(apiFacts.resources)
    .filter(([path, facts]) => stable.test(path.split('/')[1]!) && facts.verbs.includes('update'))
    .map(([path]) => path);
  t.same([...served].sort(), storable.sort());
});

t.test('a subresource that updates its object has rules of its own', async (t) => {
  const withoutRules = resourceRows.flatMap(({ handle, subresourceStrategies = {} }) =>
    Object.entries(resourceFacts(handle.group, handle.version, handle.resource)?.sub ?? {})
      .filter(([name, { verbs }]) => verbs.includes('update') && !['status', 'scale'].includes(name))
      .filter(([name]) => !(name in subresourceStrategies))
      .map(([name]) => `${handle.resource}/${name}`),
  );
  t.same(withoutRules, []);
});

t.test('kinds that share a storage say how they are stored', async (t) => {
  const names = resourceRows.flatMap((row) => (row.stored === undefined ? [row.storage] : []));
  t.equal(new Set(names).size, names.length);
});
