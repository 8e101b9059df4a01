// A repository in a directory, which is often on a share that can hang. `rclone serve restic` would write each file
// in place and without fsync, so a power cut could damage a backup that was reported as done.
import { constants } from 'node:fs';
import { join } from 'node:path';
import { ifMissing } from '../../../../lib/errors.ts';
import { isolatedFiles, type OpenFile } from '../../../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../../../lib/run-program.ts';
import {
  layoutPathOf,
  lengthOf,
  maxListedFiles,
  type Storage,
  type StoredFile,
  tooManyFiles,
  transferTimeoutMs,
} from './storage.ts';

const chunkBytes = 1 << 20;

/**
 * Writes one file of the repository. The script fails if the file `config` is missing, because then the share is not
 * mounted, and the data would go to the local disk. As in restic, the group gets access if it can read `config`, and
 * a file system may lack chmod or fsync.
 */
const writeScript = `set -e
mode=$(stat -c %a "$1/config")
if [ $((0$mode & 040)) = 0 ]; then umask 077; mode=400; else umask 007; mode=440; fi
flush() {
  failure=$(LC_ALL=C sync "$1" 2>&1) || case $failure in
    *'not supported' | *'Invalid argument') ;;
    *) echo "$failure" >&2; exit 1 ;;
  esac
}
mkdir -p "\${2%/*}"
draft="$2-tmp-$$"
trap 'rm -f "$draft"' EXIT
cat "$3" >"$draft"
flush "$draft"
mv -f "$draft" "$2"
flush "\${2%/*}"
chmod "$mode" "$2" || true`;

async function* chunksOf(file: OpenFile, start: number, length: number): AsyncGenerator<Uint8Array> {
  for (let done = 0; done < length;) {
    const chunk = await file.read(Math.min(chunkBytes, length - done), start + done);
    if (chunk.length === 0) throw new Error('the file has become shorter');
    done += chunk.length;
    yield chunk;
  }
}

export function directoryStorage(root: string): Storage {
  const pathOf = (path: string): string => join(root, layoutPathOf(path));
  return {
    async list(folder, signal) {
      const files = isolatedFiles(root, { signal });
      const listed: StoredFile[] = [];
      const readFolder = async (): Promise<void> => {
        for await (const { name } of await files.opendir(pathOf(folder), { encoding: 'latin1' })) {
          const status = await files.stat(join(root, folder, name)).catch(ifMissing(undefined));
          if (status !== undefined && listed.push({ name, size: status.size }) > maxListedFiles)
            throw tooManyFiles(folder);
        }
      };
      await readFolder().catch(ifMissing(undefined));
      return listed;
    },
    async read(path, range, use, signal) {
      const files = isolatedFiles(root, { signal });
      const file = await files.open(pathOf(path), constants.O_RDONLY).catch(ifMissing(undefined));
      if (file === undefined) return false;
      try {
        const length = lengthOf(range, (await files.stat(file.path)).size);
        await use(chunksOf(file, range.start, length), length);
        return true;
      } finally {
        await file.close();
      }
    },
    async write(path, upload, signal) {
      const args = ['-c', writeScript, 'write', root, pathOf(path), upload.path];
      await runProgram('/bin/sh', args, { signal, timeoutMs: transferTimeoutMs, isTethered: true });
    },
    remove: (path, signal) => isolatedFiles(root, { signal }).unlink(pathOf(path)).catch(ifMissing(undefined)),
  };
}
