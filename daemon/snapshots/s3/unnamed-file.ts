import { withUnnamedFile } from '../../lib/unnamed-file.ts';
import { SnapshotFileError } from '../../store/snapshot/snapshot-file.ts';

/** Keeps a snapshot, which holds the cluster's keys, in a file without a name. Errors about the file call it `shownAs`. */
export const withUnnamedSnapshot = <T>(
  { directory, shownAs }: { readonly directory: string; readonly shownAs: string },
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  use: (path: string) => Promise<T>,
): Promise<T> =>
  withUnnamedFile(directory, content, (path) =>
    use(path).catch((error: unknown) => {
      throw error instanceof SnapshotFileError ? new SnapshotFileError(error.message.replace(path, shownAs)) : error;
    }),
  );
