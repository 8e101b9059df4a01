// Packs one image of k3s's containerd as an OCI archive. The archive is streamed from containerd's
// blobs, without a temporary file.
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { partsOf } from '../../../daemon/kubelet/images/image-parts.ts';
import { ifAbsent } from '../volumes/old-directory.ts';
import { blobPath, type OldImage, readBlob } from './old-store.ts';

export interface ImageArchive {
  /** The digest of the image's config, as runtimes report it. */
  readonly id: string;
  readonly bytes: number;
  chunks(): AsyncIterable<Buffer>;
}

const chunkBytes = 1 << 20;

async function* verifiedBlob(root: string, digest: string): AsyncIterable<Buffer> {
  const [algorithm = '', expected] = digest.split(':');
  const [path, hash] = [blobPath(root, digest), createHash(algorithm)];
  for await (const chunk of createReadStream(path, { highWaterMark: chunkBytes })) {
    hash.update(chunk);
    yield chunk;
  }
  if (hash.digest('hex') !== expected) throw new Error(`${path} is damaged`);
}

/** The archive has only this machine's platform. Throws if a part of the image is missing. */
export async function openArchive(root: string, { name, target }: OldImage): Promise<ImageArchive> {
  const parts = await partsOf(target, (digest) => readBlob(root, digest));
  if (parts === undefined) throw new Error(`${root} has no manifest of it for this machine's platform`);
  const { mediaType, digest } = parts.manifest;
  const sizes = new Map<string, number>();
  for (const blob of [digest, ...parts.blobs]) {
    const found = await stat(blobPath(root, blob)).catch(ifAbsent);
    if (found === undefined) throw new Error(`${root} has not kept the archives of all its layers`);
    sizes.set(blob, found.size);
  }
  const manifests = [{ mediaType, digest, size: sizes.get(digest), annotations: { 'io.containerd.image.name': name } }];
  return {
    id: parts.blobs[0]!,
    bytes: [...sizes.values()].reduce((sum, size) => sum + size),
    async *chunks() {
      const pack = (await import('tar-stream')).pack();
      const fill = async (): Promise<void> => {
        for (const [blob, size] of sizes)
          await pipeline(verifiedBlob(root, blob), pack.entry({ name: `blobs/${blob.replace(':', '/')}`, size }));
        pack.entry({ name: 'index.json' }, JSON.stringify({ schemaVersion: 2, manifests }));
        pack.finalize();
      };
      fill().catch((error: Error) => pack.destroy(error));
      yield* pack as AsyncIterable<Buffer>;
    },
  };
}
