import t from 'tap';
import { equalJson } from '../../daemon/apimachinery/json-value.ts';
import { threeWayMerge } from './three-way-merge.ts';

const list = (...images) => ({ list: images.map((image, index) => ({ name: `c${index}`, image })) });

for (const [name, base, edited, current, merged, conflicts = []] of [
  ['different fields', { a: 1, b: 1 }, { a: 2, b: 1 }, { a: 1, b: 2 }, { a: 2, b: 2 }],
  ['removals on both sides', { a: 1, b: 1 }, { b: 1 }, { a: 1 }, {}],
  ['the same change', { a: 1 }, { a: 2 }, { a: 2, b: 1 }, { a: 2, b: 1 }],
  ['a map that both added', {}, { m: { a: 1 } }, { m: { constructor: 1 } }, { m: { a: 1, constructor: 1 } }],
  ['different named items', list(1, 1), list(2, 1), list(1, 2), list(2, 2)],
  ['one named item', list(1), list(2), list(3), list(2), ['list[name=c0].image']],
  ['a list that grew', list(1), list(2), list(1, 1), list(2), ['list']],
  ['removed here, changed there', { a: 1 }, {}, { a: 2 }, {}, ['a']],
  ['changed here, removed there', { a: 1 }, { a: 2 }, {}, { a: 2 }, ['a']],
])
  t.equal(equalJson(threeWayMerge(base, edited, current), { merged, conflicts }), true, name);
