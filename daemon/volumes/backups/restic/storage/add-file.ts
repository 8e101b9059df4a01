// Adds an upload to a repository. After a failed upload, restic deletes the file and sends it
// again. An agent may not delete, so the gateway instead reads the stored file before a write, and
// after a failed one. A whole file counts as success. A file is removed only if it is a truncated
// copy of the verified upload.
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import { errorMessage } from '../../../../lib/errors.ts';
import { type Storage, statusOfFailure, type Upload, type UseContent } from './storage.ts';

/** `truncated`: the file has only the upload's first bytes, as a server that writes in place leaves it. */
type StoredState = 'missing' | 'whole' | 'truncated' | 'unknown';

async function digestOf(content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>) {
  const hash = createHash('sha256');
  let size = 0;
  for await (const chunk of content) {
    hash.update(chunk);
    size += chunk.length;
  }
  return { size, sha256: hash.digest('hex') };
}

async function inspect(storage: Storage, path: string, upload: Upload, signal: AbortSignal): Promise<StoredState> {
  let state: StoredState = 'missing';
  const compare: UseContent = async (content, length) => {
    const { size, sha256 } = await digestOf(content);
    state = sha256 === basename(path) ? 'whole' : 'unknown';
    // Without the stated length, it may be the download that was cut short.
    if (state === 'whole' || size !== length) return;

    const start = await digestOf(size === 0 ? [] : createReadStream(upload.path, { end: size - 1 }));
    if (start.sha256 === sha256) state = 'truncated';
  };
  try {
    await storage.read(path, { start: 0 }, compare, signal);
    return state;
  } catch (error) {
    // S3 answers 403 for a missing file, if the access key may list only a part of the bucket.
    if (statusOfFailure(error) === 403) return 'unknown';
    throw error;
  }
}

/**
 * Stores `upload`, whose SHA-256 is the name in `path`. A file that is there whole is not written again. `onNew` is
 * called before the write, if the repository is known to lack the file.
 */
export async function addFile(
  storage: Storage,
  path: string,
  upload: Upload,
  { signal, onNew }: { readonly signal: AbortSignal; onNew(): void },
): Promise<void> {
  const before = await inspect(storage, path, upload, signal);
  if (before === 'whole') return;
  if (before === 'missing') onNew();
  if (before === 'truncated') await storage.remove(path, signal);

  try {
    await storage.write(path, upload, signal);
  } catch (error) {
    // If the storage fails again, the write's error says more. restic repeats the upload.
    const after = await inspect(storage, path, upload, signal).catch(() => 'unknown');
    if (after === 'whole') return;
    if (after !== 'truncated') throw error;

    await storage.remove(path, signal).catch((removal: unknown) => {
      throw new Error(`${errorMessage(error)}; a part of ${path} stays in the repository: ${errorMessage(removal)}`);
    });
    throw error;
  }
}
