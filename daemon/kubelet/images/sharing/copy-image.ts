// The receiving side: copies an image from the first node that delivers it intact.
import type { FoundImage, ImageQuery, ImageSource } from '../../../apimachinery/balsa/image-sharing.ts';
import type { Pod } from '../../../apimachinery/types/core-v1.ts';
import type { DiskReserve } from '../../../host/disk-reserve.ts';
import { withTimeout } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { podGrant } from '../image-access.ts';
import { anyone } from '../pull-records.ts';
import type { NodeImages } from './image-source.ts';
import type { ImageRelay } from './relay-client.ts';
import { readRemoteImage, verifiedArchive } from './verified-archive.ts';

export interface ImageReceiver extends NodeImages {
  readonly relay: ImageRelay;
  readonly diskReserve: (signal: AbortSignal) => Promise<DiskReserve>;
}

export interface ImageCopy {
  readonly pod: Pod;
  readonly query: ImageQuery;
  readonly found: FoundImage;
  readonly signal: AbortSignal;
}

const manifestTimeoutMs = 20_000;
/** A source that trickles its data must not hold a pod for ever. */
const layersTimeoutMs = 3_600_000;
const problemsShown = 4;

async function copyFrom(node: ImageReceiver, source: ImageSource, { pod, query, found, signal }: ImageCopy) {
  const fetchUntil = (until: AbortSignal) => (digest: string) =>
    node.relay.blob({ ...query, blob: { node: source.node, digest } }, until);
  const image = await readRemoteImage(source.target, found.ids, fetchUntil(withTimeout(signal, manifestTimeoutMs)));

  const reserve = await node.diskReserve(withTimeout(signal, layersTimeoutMs));
  // The runtime keeps each layer twice: as it arrives, and unpacked.
  const bytes = 2 * image.layers.reduce((sum, { size }) => sum + size, 0);
  if (bytes > (await reserve.spareBytes())) throw new Error("this node's disk has too little free space for it");

  const { importedAt } = found;
  const shown = source.grants.map((grant) => (grant.startsWith('node:') ? anyone : grant));
  const origin = importedAt === undefined ? { grants: [...shown, podGrant(pod)] } : { importedAt, isCopy: true };
  await reserve.whileSpaceLasts((until) =>
    node.importedImages.import(verifiedArchive(query.image, image, fetchUntil(until)), { ...origin, signal: until }),
  );
}

/** Resolves to the node that delivered. The error names each node's problem, and is empty if no node has the image. */
export async function copyImage(node: ImageReceiver, copy: ImageCopy): Promise<string> {
  const failures: string[] = [];
  for (const source of copy.found.sources) {
    const ended = new AbortController();
    try {
      await copyFrom(node, source, { ...copy, signal: AbortSignal.any([copy.signal, ended.signal]) });
      return source.node;
    } catch (error) {
      copy.signal.throwIfAborted();
      failures.push(`the copy from ${source.node} failed: ${errorMessage(error).slice(0, 300)}`);
    } finally {
      ended.abort();
    }
  }
  throw new Error([...failures, ...copy.found.problems].slice(0, problemsShown).join('; '));
}
