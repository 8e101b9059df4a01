import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable, Writable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import t from 'tap';
import { dockerArchive, ociArchive, tarOf } from '../testing/image-archives.ts';
import { imageCollector } from '../testing/image-collector.ts';
import { readArchiveIndex } from './archive-index.ts';
import { copyArchive } from './import-archive.ts';
import { ImportedImages } from './imported-images.ts';
import { fullImageName } from './reference.ts';

/** Returns the images' names or the refusal, and what containerd would get. */
async function copy(archive: Buffer, name?: string) {
  const chunks: Buffer[] = [];
  const output = new Writable({ write: (chunk, _, done) => done(void chunks.push(chunk)) });
  let result: string[] | string = [];
  const onImages = (images) => {
    result = images.map((image) => image.name);
  };
  await copyArchive(Readable.from([archive.subarray(0, 1), archive.subarray(1)]), output, { name, onImages }).catch(
    (error) => {
      result = `${error.name}: ${error.message}`;
    },
  );
  return { result, sent: Buffer.concat(chunks).toString('latin1') };
}

t.test('full names', async (t) => {
  t.same(
    ['app', 'me/app:1', 'index.docker.io/app', 'localhost/app', 'r.example:5000/a/b:1', 'App'].map(fullImageName),
    [
      'docker.io/library/app:latest',
      'docker.io/me/app:1',
      'docker.io/library/app:latest',
      'localhost/app:latest',
      'r.example:5000/a/b:1',
      undefined,
    ],
  );
});

for (const format of [dockerArchive, ociArchive])
  t.test(format.name, async (t) => {
    const plain = await tarOf(await format({ name: 'app:1' }));
    const withDots = await tarOf(
      Object.fromEntries(
        Object.entries(await format({ name: 'app:1' })).map(([path, content]) => [`./${path}`, content]),
      ),
    );
    const xz = execFileSync('xz', { input: plain });
    for (const archive of [plain, withDots, gzipSync(plain), xz]) {
      const { result, sent } = await copy(archive);
      t.same(result, ['docker.io/library/app:1']);
      t.match(sent, '"docker.io/library/app:1"');
    }
    const nameless = await tarOf(await format({}));
    t.match((await copy(nameless)).result, /has no name/);
    t.same((await copy(nameless, 'example.com/b')).result, ['example.com/b:latest']);
    t.match(
      (await copy(await tarOf(await format({ name: 'a:1', architecture: 'mips' })))).result,
      /is for linux\/mips: build it with --platform/,
    );

    // Wherever it is cut, it is either whole or containerd learns of no image.
    for (const archive of [plain, gzipSync(plain), xz]) {
      const step = archive === plain ? 256 : Math.ceil(archive.length / 5);
      for (let end = 0; end < archive.length - (archive === plain ? 1024 : 0); end += step) {
        const { result, sent } = await copy(archive.subarray(0, end));
        if (!/^ImageRequestError/.test(result) || sent.includes('library/app')) t.fail(`cut at ${end}: ${result}`);
      }
    }
  });

t.test('containerd is not told of platforms that were not saved', async (t) => {
  const [own, other] = [await ociArchive({ name: 'a:1' }), await ociArchive({ name: 'a:1', architecture: '386' })];
  const manifests = [own, other].map((files) => JSON.parse(files['index.json']).manifests[0]);
  const nested = [{ digest: 'sha256:index', annotations: manifests[0].annotations }];
  for (const entries of [nested, manifests]) {
    const indexes = {
      'blobs/sha256/index': JSON.stringify({ manifests }),
      'index.json': JSON.stringify({ manifests: entries }),
    };
    const contents = Object.entries({ ...own, ...indexes }).map(([path, content]) => [path, Buffer.from(content)]);
    const { files } = readArchiveIndex(new Map(contents), undefined);
    const [root] = JSON.parse(files['index.json']).manifests;
    t.same(JSON.parse(files[`blobs/${root.digest.replace(':', '/')}`]).manifests, [manifests[0]]);
  }
});

t.test('what is no image archive is refused', async (t) => {
  t.match((await copy(await tarOf({ 'bin/sh': '' }))).result, /not `docker export`/);
  t.match((await copy(Buffer.from('<html>'.repeat(200)))).result, /^ImageRequestError: cannot read the image archive/);
  const keys = fc.constantFrom(
    'manifests',
    'annotations',
    'io.containerd.image.name',
    'digest',
    'RepoTags',
    'Layers',
    'Config',
  );
  const entry = fc.dictionary(
    keys,
    fc.oneof(fc.constant(['a:1']), fc.jsonValue({ maxDepth: 1 }), fc.dictionary(keys, fc.jsonValue({ maxDepth: 1 }))),
  );
  await fc.assert(
    fc.property(fc.array(entry), fc.boolean(), async (entries, isOci) => {
      const files = isOci
        ? { 'index.json': JSON.stringify({ manifests: entries }) }
        : { 'manifest.json': JSON.stringify(entries) };
      return /^ImageRequestError/.test((await copy(await tarOf(files))).result);
    }),
  );
});

t.test('garbage collection leaves imported images, and all while it cannot know them', async (t) => {
  const file = join(t.testdir(), 'imported-images.json');
  const removed: string[] = [];
  const runtime = {
    listImages: async () => ['imported', 'replaced'].map((id) => ({ id, repoTags: [], repoDigests: [], size: 1n })),
    listContainers: async () => [],
    removeImage: async (id) => removed.push(id),
  };
  const imported = new ImportedImages({ runtime, store: undefined, file, onImport() {} });
  const collector = imageCollector(runtime, { importedIds: () => imported.ids() });
  writeFileSync(file, '{');
  await t.rejects(collector.collect(true), /cannot read .*imported-images.json/);
  writeFileSync(
    file,
    JSON.stringify({ format: 1, images: { 'docker.io/library/app:latest': 'imported' }, archives: {} }),
  );
  await collector.collect(true);
  t.same(removed, ['replaced']);
  t.same([imported.idOf('app'), imported.idOf('other')], ['imported', undefined]);
});
