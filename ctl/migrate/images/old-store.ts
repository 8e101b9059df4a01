// Reads the images of k3s's containerd directly from its files, because that containerd is stopped.
// containerd 1.x and 2.x have the same layout.
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Descriptor } from '../../../daemon/kubelet/images/image-parts.ts';
import { fullImageName, isShipped, repositoryOf } from '../../../daemon/kubelet/images/reference.ts';
import { BoltReader } from '../../../daemon/store/snapshot/bolt-reader.ts';
import { ifAbsent } from '../volumes/old-directory.ts';

export interface OldImage {
  /** The full image name, with a tag or a digest. */
  readonly name: string;
  readonly target: Descriptor;
  /** True if an administrator loaded or tagged the image, so that it may be in no registry. */
  readonly isLocal: boolean;
}

/** k3s puts this label on the images of its directory `agent/images`. */
const preloadedLabel = 'io.cattle.k3s.pinned';

export function blobPath(root: string, digest: string): string {
  if (!/^sha\d+:[\da-f]+$/.test(digest)) throw new Error(`${JSON.stringify(digest)} is not a digest`);
  return join(root, 'io.containerd.content.v1.content/blobs', ...digest.split(':'));
}

export const readBlob = (root: string, digest: string): Promise<Buffer | undefined> =>
  readFile(blobPath(root, digest)).catch(ifAbsent);

async function fieldsOf(reader: BoltReader, bucket: string): Promise<Map<string, string>> {
  const fields = new Map<string, string>();
  for await (const leaf of reader.entries(bucket))
    for (const { key, value } of leaf) fields.set(key.toString(), value.toString());
  return fields;
}

/** The images that a pod could name. None if `root` has no containerd. */
export async function readOldImages(root: string): Promise<OldImage[]> {
  await using file = await open(join(root, 'io.containerd.metadata.v1.bolt/meta.db')).catch(ifAbsent);
  if (file === undefined) return [];
  const database = await BoltReader.open(file, (await file.stat()).size);
  const records = await database.within('v1', 'k8s.io', 'images');
  const names = new Set(records.buckets.filter((name) => fullImageName(name) === name && !isShipped(name)));
  const images: OldImage[] = [];
  for (const name of names) {
    const record = await records.within(name);
    const fields = await fieldsOf(record, 'target');
    const target = { digest: fields.get('digest') ?? '', mediaType: fields.get('mediatype') ?? '' };
    // A pull also stores the image under the name `repository@digest`, so an image without that name was loaded or
    // tagged locally. k3s adds that name to its preloaded images too, so those are recognized by their label.
    const hasDigestName = names.has(`${repositoryOf(name)}@${target.digest}`);
    images.push({ name, target, isLocal: !hasDigestName || (await fieldsOf(record, 'labels')).has(preloadedLabel) });
  }
  return images;
}
