import t from 'tap';
import type { StoredObject } from '../registry/stored-object.ts';
import { SortedObjects } from './sorted-objects.ts';

const object = (key: string, revision = 0) => ({ key, revision }) as StoredObject;
const keyOf = (n: number) => `${n % 7}/${String(n * 7919).slice(-5)}`;

t.test('objects are in key order, however they came and went', async (t) => {
  const sorted = new SortedObjects();
  const expected = new Map<string, StoredObject>();
  const check = (what: string) => {
    const all = [...expected.keys()].sort();
    t.same(
      sorted.all().map(({ key }) => key),
      all,
      what,
    );
    t.equal(sorted.size, all.length);
    for (const namespace of ['0', '3', '6', '9']) {
      t.same(
        sorted.between(`${namespace}/`, `${namespace}0`).map(({ key }) => key),
        all.filter((key) => key.startsWith(`${namespace}/`)),
      );
    }
  };
  check('none');
  for (let n = 0; n < 3000; n++) {
    const added = object(keyOf(n));
    sorted.put(added);
    expected.set(added.key, added);
  }
  check('added');
  for (let n = 0; n < 3000; n++) {
    if (n % 3 === 0) continue;
    sorted.remove(keyOf(n));
    expected.delete(keyOf(n));
  }
  sorted.remove('not there');
  check('removed');
  const newer = object(keyOf(3), 2);
  sorted.put(newer);
  t.equal(
    sorted.all().find(({ key }) => key === newer.key),
    newer,
    'replaced',
  );
  check('still as many');
  for (const key of expected.keys()) sorted.remove(key);
  expected.clear();
  check('all removed');
  const many = Array.from({ length: 1200 }, (_, n) => object(`1/${10_000 + n}`));
  sorted.load(many);
  for (const one of many) expected.set(one.key, one);
  check('loaded');
});
