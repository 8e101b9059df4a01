// Builds the archive of an image from another node's blobs, and trusts none of them.
import { createHash, randomUUID } from 'node:crypto';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { decompressed } from '../decompress.ts';
import { type Descriptor, partsOf } from '../image-parts.ts';

export type FetchBlob = (digest: string) => AsyncIterable<Buffer>;

export interface RemoteImage {
  readonly config: Buffer;
  /** `diffId` is the digest of the uncompressed layer. It comes from the verified config; the rest may be a lie. */
  readonly layers: readonly { readonly digest: string; readonly size: number; readonly diffId: string }[];
}

const maxDocumentBytes = 4 << 20;
/** Nested indexes, a manifest and a config. */
const maxDocuments = 6;

async function* atMost(maxBytes: number, chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw new Error(`a blob is longer than ${maxBytes} bytes`);
    yield chunk;
  }
}

async function verify(digest: string, chunks: AsyncIterable<Buffer> | Buffer[]): Promise<void> {
  const hash = createHash('sha256');
  for await (const chunk of chunks) hash.update(chunk);
  if (`sha256:${hash.digest('hex')}` !== digest) throw new Error('a blob does not match its digest');
}

/** Reads the manifest and the config. Rejects unless the config is one of `ids`. Without `ids`, `target` is trusted. */
export async function readRemoteImage(
  target: Descriptor,
  ids: readonly string[] | undefined,
  fetchBlob: FetchBlob,
): Promise<RemoteImage> {
  const documents = new Map<string, Buffer>();
  const parts = await partsOf(target, async (digest) => {
    if (documents.size === maxDocuments) throw new Error('its indexes are nested too deeply');
    const content = await buffer(atMost(maxDocumentBytes, fetchBlob(digest)));
    await verify(digest, [content]);
    documents.set(digest, content);
    return content;
  });
  if (parts === undefined) throw new Error("it has no manifest for this node's platform");
  const id = parts.blobs[0]!;
  if (ids !== undefined && !ids.includes(id)) throw new Error('it sent another build');

  const config = documents.get(id)!;
  const diffIds: string[] = JSON.parse(config.toString()).rootfs.diff_ids;
  const manifest = JSON.parse(documents.get(parts.manifest.digest)!.toString());
  const layers = diffIds.map((diffId, index) => ({ ...manifest.layers?.[index], diffId }));
  if (!layers.every(({ size }) => Number.isSafeInteger(size) && size > 0))
    throw new Error('its manifest lacks a layer');
  return { config, layers };
}

/** Streams the image as `docker save` writes it. The index comes last, so a wrong layer gives no name to anything. */
export async function* verifiedArchive(name: string, image: RemoteImage, fetchBlob: FetchBlob): AsyncIterable<Buffer> {
  const pack = (await import('tar-stream')).pack();
  // containerd locks a file by its path in the archive. Copies that shared a path would wait for each other.
  const paths = image.layers.map(() => `${randomUUID()}/layer.tar`);

  async function fill(): Promise<void> {
    for (const [index, { digest, size, diffId }] of image.layers.entries()) {
      const layer = Readable.from(atMost(size, fetchBlob(digest)), { objectMode: false });
      const copy = new PassThrough();
      await Promise.all([
        pipeline(layer, pack.entry({ name: paths[index]!, size })),
        pipeline(layer, copy),
        verify(diffId, decompressed(copy)),
      ]).finally(() => copy.destroy());
    }
    pack.entry({ name: 'config.json' }, image.config);
    pack.entry({ name: 'manifest.json' }, JSON.stringify([{ Config: 'config.json', RepoTags: [name], Layers: paths }]));
    pack.finalize();
  }

  fill().catch((error: Error) => pack.destroy(error));
  yield* pack as AsyncIterable<Buffer>;
}
