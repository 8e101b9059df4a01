// A backup keeps its claim's labels and annotations, by which Helm and other tools know the restored claim as theirs.
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';

type ClaimMetadata = Pick<PersistentVolumeClaim['metadata'], 'labels' | 'annotations'>;

/** These keys are not saved: they describe the claim's volume or an earlier manifest, and would mislead the binder or kubectl. */
const leftOut =
  /^((pv|volume|volume\.(alpha|beta)|kubectl)\.kubernetes\.io\/|balsa\.io\/(source-backup|force-restore)$)/;
/** The saved metadata is limited, because every listing of the repository reads it. The shortest entries are kept. */
const maxLength = 1024;

function withinLimit(map: Readonly<Record<string, string>> = {}): Record<string, string> | undefined {
  const entries = Object.entries(map).filter(([key]) => !leftOut.test(key));
  let length = 0;
  const kept = entries
    .sort((a, b) => a.join().length - b.join().length)
    .filter((entry) => {
      length += entry.join().length;
      return length <= maxLength;
    });
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/** Encodes a claim's labels and annotations for its backup. Undefined if it has none. */
export function encodeClaimMetadata({ metadata }: PersistentVolumeClaim): string | undefined {
  const json = JSON.stringify({ labels: withinLimit(metadata.labels), annotations: withinLimit(metadata.annotations) });
  return json === '{}' ? undefined : Buffer.from(json).toString('base64url');
}

/** Decodes the result of `encodeClaimMetadata`. Damaged text counts as no metadata, so that it does not prevent a restore. */
export function decodeClaimMetadata(text = ''): ClaimMetadata {
  try {
    const { labels, annotations } = JSON.parse(Buffer.from(text, 'base64url').toString());
    return { labels: withinLimit(labels), annotations: withinLimit(annotations) };
  } catch {
    return {};
  }
}

/**
 * Returns a note for the user that names the labels and annotations which exceed the size limit, and so are not in the backup.
 */
export function claimMetadataNote({ metadata }: PersistentVolumeClaim): string | undefined {
  const lost = [metadata.labels, metadata.annotations].flatMap((map = {}) => {
    const kept = withinLimit(map) ?? {};
    return Object.keys(map).filter((key) => !leftOut.test(key) && !Object.hasOwn(kept, key));
  });
  if (lost.length === 0) return undefined;
  return `the backup keeps only 1 KiB each of the claim's labels and annotations, and lacks ${lost.slice(0, 3).join(', ')}${lost.length > 3 ? ' and others' : ''}`;
}
