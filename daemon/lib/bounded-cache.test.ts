import t from 'tap';
import { BoundedCache, CacheBudget, CachePerOwner } from './bounded-cache.ts';

const kB = 1000;

t.test('the least recently used entries are evicted until the rest fits', async (t) => {
  const cache = new BoundedCache(35 * kB);
  for (const key of 'abc') cache.set(key, key, 10 * kB);
  cache.get('a');
  cache.set('d', 'd', 10 * kB);
  t.same(cache.values(), ['a', 'c', 'd']);
  cache.set('e', 'e', 20 * kB);
  t.same(cache.values(), ['d', 'e']);
});

t.test('keys count', async (t) => {
  const cache = new BoundedCache(50 * kB);
  for (const letter of 'abc') cache.set(letter.repeat(10 * kB), letter, 0);
  t.same(cache.values(), ['b', 'c']);
});

t.test('what is replaced, deleted or cleared gives its bytes back', async (t) => {
  const cache = new BoundedCache(25 * kB);
  cache.set('old', 'old', 20 * kB);
  cache.clear();
  cache.set('a', 'a', 10 * kB);
  for (let round = 0; round < 5; round++) cache.set('b', round, 10 * kB);
  t.same(cache.values(), ['a', 4]);
  cache.delete('b');
  cache.set('c', 'c', 10 * kB);
  t.same(cache.values(), ['a', 'c']);
});

t.test('an entry over the limit stays until the next one comes', async (t) => {
  const cache = new BoundedCache(kB);
  cache.set('a', 'a', 0);
  cache.set('huge', 'huge', 10 * kB);
  t.same(cache.values(), ['huge']);
  cache.set('b', 'b', 0);
  t.same(cache.values(), ['b']);
});

t.test('caches of one budget evict each other, and keep their keys apart', async (t) => {
  const budget = new CacheBudget(25 * kB);
  const [one, other] = [new BoundedCache(budget), new BoundedCache(budget)];
  one.set('a', 1, 10 * kB);
  other.set('a', 2, 10 * kB);
  t.same([one.values(), other.values()], [[1], [2]]);
  other.set('b', 3, 10 * kB);
  t.same([one.values(), other.values()], [[], [2, 3]]);
});

t.test('more owners get no more room', async (t) => {
  const caches = new CachePerOwner(50 * kB);
  const owners = [{}, {}, {}];
  for (const owner of owners) t.equal(caches.of(owner), undefined, 'who comes once gets no cache');
  for (const [index, owner] of owners.entries()) caches.of(owner).set('a', index, 10 * kB);
  t.same(
    owners.map((owner) => caches.of(owner).get('a')),
    [undefined, 1, 2],
  );
});
