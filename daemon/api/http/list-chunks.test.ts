import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import t from 'tap';
import { dropChunks, writeInChunks } from './list-chunks.ts';

interface Item {
  readonly text: string;
}

let serial = 0;
const item = (length: number): Item => ({ text: String(serial++).padEnd(length, '.') });

/** Checks what is written; returns how many texts were asked for. `isSlow`: the client holds on to every chunk. */
async function list(objects: readonly Item[], form: string, isSlow = false): Promise<number> {
  const chunks: Buffer[] = [];
  let asked = 0;
  const body = {
    async write(chunk: Buffer) {
      chunks.push(isSlow ? chunk : Buffer.from(chunk));
      return !isSlow;
    },
    end() {},
  };
  const textAt = (index: number) => {
    asked++;
    return form + objects[index]!.text;
  };
  await writeInChunks(body, { objects, form, separator: ',{', textAt }, () => false);
  assert(Buffer.concat(chunks).toString() === objects.map(({ text }) => form + text).join(',{'));
  return asked;
}

t.test('of a list that is asked for again only the pieces that have changed are made anew', async (t) => {
  const objects = Array.from({ length: 3000 }, () => item(1000));
  t.ok((await list(objects, 'a')) >= 3000);
  t.equal(await list(objects, 'a'), 0);
  objects.splice(1000, 1, item(1000), item(1000));
  t.ok((await list(objects, 'a')) < 150);
});

t.test('whatever was listed before, a list has its own objects in its own form', async () => {
  const length = fc.oneof({ arbitrary: fc.nat(40_000), weight: 20 }, fc.constant(140_000));
  const step = fc.record({
    at: fc.nat(20),
    removed: fc.nat(2),
    added: fc.array(length, { maxLength: 2 }),
    from: fc.nat(10),
    form: fc.constantFrom('a', 'a', 'b'),
    isSlow: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(length, { minLength: 15 }), fc.array(step), async (lengths, steps) => {
      dropChunks();
      const objects = lengths.map(item);
      for (const { at, removed, added, from, form, isSlow } of steps) {
        objects.splice(at, removed, ...added.map(item));
        await Promise.all([list(objects, form, isSlow), list(objects.slice(from, -1), 'a')]);
      }
    }),
  );
});
