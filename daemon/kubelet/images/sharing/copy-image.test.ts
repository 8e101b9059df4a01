import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { extract } from 'tar-stream';
import { architecture } from '../../node/host-facts.ts';
import { readArchiveIndex } from '../archive-index.ts';
import { readArchiveFiles } from '../import-archive.ts';
import { copyImage } from './copy-image.ts';
import { verifiedArchive } from './verified-archive.ts';

const digestOf = (content: Buffer): string => `sha256:${createHash('sha256').update(content).digest('hex')}`;
const json = (value: object): Buffer => Buffer.from(JSON.stringify(value));
const configOf = (layer: Buffer): Buffer =>
  json({ os: 'linux', architecture: architecture(), rootfs: { diff_ids: [digestOf(layer)] } });

const [layer, otherLayer] = [Buffer.alloc(5 << 20, 'a'), Buffer.alloc(5 << 20, 'b')];
const config = configOf(layer);

/** A node whose manifest is true to these blobs. `send` may change what it delivers. */
function sourceOf(config: Buffer, layer: Buffer, send = (blob: Buffer): Iterable<Buffer> => [blob]) {
  const describe = (type: string, blob: Buffer) => ({
    mediaType: `application/vnd.oci.image.${type}`,
    digest: digestOf(blob),
    size: blob.length,
  });
  const manifest = json({ config: describe('config.v1+json', config), layers: [describe('layer.v1.tar', layer)] });
  const blobs = new Map([manifest, config, layer].map((blob) => [digestOf(blob), blob]));
  return { target: describe('manifest.v1+json', manifest), send: (digest: string) => send(blobs.get(digest)!) };
}

/** Resolves to the images that the runtime was given. */
async function copyFrom(nodes: ReturnType<typeof sourceOf>[], spareBytes = 1 << 30) {
  const loaded: unknown[] = [];
  const receiver = {
    relay: {
      async *blob({ blob }) {
        yield* nodes[Number(blob.node)]!.send(blob.digest);
      },
    },
    diskReserve: async (signal) => ({ spareBytes: async () => spareBytes, whileSpaceLasts: (write) => write(signal) }),
    importedImages: {
      import: async (archive) => loaded.push(...readArchiveIndex(await readArchiveFiles(archive), undefined).images),
    },
  };
  const sources = nodes.map(({ target }, index) => ({ node: String(index), target, grants: [] }));
  const found = { ids: [digestOf(config)], importedAt: 1, sources, problems: [] };
  const copy = { query: { image: 'localhost/app:1' }, found, signal: new AbortController().signal };
  await copyImage(receiver as never, copy as never);
  return loaded;
}

function* endless(): Iterable<Buffer> {
  for (;;) yield layer;
}
function* broken(): Iterable<Buffer> {
  yield layer.subarray(0, 1000);
  throw new Error('connection reset');
}
const withLayer = (send: () => Iterable<Buffer>) =>
  sourceOf(config, layer, (blob) => (blob === layer ? send() : [blob]));

const badSources = {
  'another build': [sourceOf(configOf(otherLayer), otherLayer), /another build/],
  'the right config with another layer': [sourceOf(config, otherLayer), /does not match/],
  'a forged config': [
    sourceOf(config, otherLayer, (blob) => [blob === config ? configOf(otherLayer) : blob]),
    /does not match/,
  ],
  'an endless manifest': [sourceOf(config, layer, endless), /longer than/],
  'an endless layer': [withLayer(endless), /longer than/],
  'a short layer': [withLayer(() => [layer.subarray(1)]), /match/],
  'a broken connection': [withLayer(broken), /connection reset/],
} as const;

for (const [name, [bad, error]] of Object.entries(badSources))
  t.test(`${name} costs only a retry at another node`, async (t) => {
    await t.rejects(copyFrom([bad]), error);
    t.same(await copyFrom([bad, sourceOf(config, gzipSync(layer))]), [
      { name: 'localhost/app:1', ids: [digestOf(config)] },
    ]);
  });

t.test('a copy that would use the disk reserve is refused', (t) =>
  t.rejects(copyFrom([sourceOf(config, layer)], layer.length), /too little free space/),
);

t.test('two copies share no layer path, on which containerd would make one wait for the other', async (t) => {
  const image = { config, layers: [{ digest: digestOf(layer), diffId: digestOf(layer), size: layer.length }] };
  async function layerPath(): Promise<string | undefined> {
    const archive = Readable.from(verifiedArchive('localhost/app:1', image, () => Readable.from([layer])));
    for await (const { header } of archive.pipe(extract())) return header.name;
    return undefined;
  }

  t.not(await layerPath(), await layerPath());
});
