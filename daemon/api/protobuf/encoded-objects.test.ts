import { mock } from 'node:test';
import t from 'tap';
import { configmaps } from '../../apimachinery/types/resources.ts';
import { StoredObject } from '../registry/stored-object.ts';
import { EncodedObjects } from './encoded-objects.ts';

const row = { handle: configmaps, storage: 'configmaps', singular: 'configmap' };
const stored = (name: string) => new StoredObject(row, `default/${name}`, 1, '{}');

t.test('remembers what is asked for, up to its limit and for as long as it is asked for', async (t) => {
  mock.timers.enable({ apis: ['setInterval'] });
  t.teardown(() => mock.timers.reset());
  const made: string[] = [];
  const objects = new EncodedObjects(({ name }) => {
    made.push(name);
    return Buffer.alloc(10);
  }, 25);
  const [a, b, c] = [stored('a'), stored('b'), stored('c')];
  const ask = (...asked: StoredObject[]) => {
    made.length = 0;
    for (const one of asked) objects.get(one);
    return made.join('');
  };
  t.equal(ask(a, b, c), 'abc');
  t.equal(ask(a, b, c), 'c', 'two fit');
  mock.timers.tick(30_000);
  t.equal(ask(a), '');
  mock.timers.tick(30_000);
  t.equal(ask(a, c), 'c', 'c has taken the place of b, which nobody asked for');
  t.equal(ask(a, c), '');
  t.equal(ask(b), 'b');
  mock.timers.tick(60_000);
  t.equal(ask(a, b, c), 'abc');
});
