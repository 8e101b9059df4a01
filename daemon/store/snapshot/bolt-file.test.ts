import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import t from 'tap';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import type { BoltEntry } from './bolt-format.ts';
import { BoltFileError, BoltReader } from './bolt-reader.ts';
import { BoltWriter } from './bolt-writer.ts';

t.setTimeout(180_000);
const directory = temporaryDirectory(t);

async function withFile<T>(use: (file: FileHandle) => Promise<T>): Promise<T> {
  await using file = await open(join(directory, 'file'), 'w+');
  return await use(file);
}

async function write(file: FileHandle, buckets: ReadonlyMap<string, readonly BoltEntry[]>): Promise<number> {
  const writer = new BoltWriter(file);
  for (const [name, entries] of buckets) writer.smallBucket(name, entries);
  return writer.finish();
}

async function read(file: FileHandle, size: number): Promise<Map<string, BoltEntry[]>> {
  const reader = await BoltReader.open(file, size);
  const buckets = new Map<string, BoltEntry[]>();
  for (const name of reader.buckets) {
    const entries: BoltEntry[] = [];
    for await (const leaf of reader.entries(name)) entries.push(...leaf.map(({ key, value }) => ({ key, value })));
    const last = await reader.last(name);
    if (last?.key.equals(entries.at(-1)?.key ?? last.key) === false) throw new Error('another last entry');
    buckets.set(name, entries);
  }
  return buckets;
}

const bytes = (maxLength: number) => fc.uint8Array({ minLength: 1, maxLength }).map((array) => Buffer.from(array));
const bucket = fc
  .uniqueArray(fc.record({ key: bytes(300), value: bytes(9000) }), {
    maxLength: 200,
    selector: ({ key }) => key.toString('latin1'),
  })
  .map((entries) => entries.sort((a, b) => a.key.compare(b.key)));
const buckets = fc
  .dictionary(fc.stringMatching(/^[a-z]{1,8}$/), bucket, { minKeys: 1, maxKeys: 4 })
  .map((record) => new Map(Object.entries(record).sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))));

t.test('what was written is read', async (t) => {
  await fc.assert(
    fc.property(buckets, (written) =>
      withFile(async (file) => {
        const found = await read(file, await write(file, written));
        t.same([...found], [...written]);
      }),
    ),
    { numRuns: 20 },
  );
});

t.test('a bucket may need branches above its branches', async (t) => {
  const entries = Array.from({ length: 60_000 }, (_, index) => {
    const key = Buffer.from(`${index}`.padStart(200, '0'));
    return { key, value: key };
  });
  await withFile(async (file) => {
    const found = await read(file, await write(file, new Map([['many', entries]])));
    const wrong = found.get('many')!.findIndex(({ key, value }, index) => {
      return !key.equals(entries[index]!.key) || !value.equals(entries[index]!.value);
    });
    t.equal(wrong, -1);
    t.equal(found.get('many')!.length, entries.length);
  });
});

t.test('whatever the bytes are, reading ends, and fails in one way only', async (t) => {
  const damage = fc.array(fc.record({ at: fc.nat(), byte: fc.nat(255) }), { minLength: 1, maxLength: 6 });
  let refused = 0;
  await fc.assert(
    fc.property(buckets, damage, (written, changes) =>
      withFile(async (file) => {
        const size = await write(file, written);
        // What a page says of itself and of others is at its beginning.
        for (const { at, byte } of changes) {
          const page = at % (size / 4096);
          await file.write(Buffer.of(byte), 0, 1, page * 4096 + (at % 96));
        }
        try {
          await read(file, size);
        } catch (error) {
          if (!(error instanceof BoltFileError)) throw error;
          refused++;
        }
      }),
    ),
    { numRuns: 150 },
  );
  t.ok(refused > 0, `${refused} were refused`);
});
