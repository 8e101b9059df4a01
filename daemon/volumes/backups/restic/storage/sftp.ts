// A repository on an SFTP server, through OpenSSH's sftp. `rclone serve restic` would write each file under its final
// name, so a broken connection would leave half an index, on which every later restic command fails.
import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Repository } from '../../../../config/backup-config.ts';
import { withTimeout } from '../../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { withUnnamedFile } from '../../../../lib/unnamed-file.ts';
import { IdlePool, type Open } from './idle-pool.ts';
import { sftpSession } from './sftp-session.ts';
import {
  contentOf,
  layoutPathOf,
  lengthOf,
  maxListedFiles,
  type Storage,
  type StorageContext,
  tooManyFiles,
} from './storage.ts';

const listedFile = /^[-l].* (\d+) \w{3} +\d+ +[\d:]+ \S*([0-9a-f]{64}|config)$/;
const listedEntry = /^[-a-z?][-r][-w]\S{7}/;
const missingFile = /not found|No such file/;
/** The third column of `df`, in KiB. */
const freeSpace = /^ *\d+ +\d+ +(\d+) /m;
const cleanUpTimeoutMs = 30_000;

export function sftpStorage({ location }: Repository, context: StorageContext): Storage {
  // Packs have a login of their own, so that a lock is renewed in time on a slow link.
  const [run, runForPack] = [sftpSession(location, context), sftpSession(location, context)];
  const sessionFor = (path: string) => (path.startsWith('data/') ? runForPack : run);
  // sftp fetches only whole files, and restic reads a pack in many ranges.
  const fetchedPacks = new IdlePool<string>({ idleMs: 5000, maxIdle: 2 });
  context.signal.addEventListener('abort', () => fetchedPacks.closeAll());

  /** The lines of `ls -l` for a file or a folder; none if it is missing. */
  async function ls(path: string, signal: AbortSignal): Promise<string[]> {
    const lines = await run(signal, `-ls -ln ${layoutPathOf(path)}`);
    if (lines.length > maxListedFiles) throw tooManyFiles(path);

    const failure = lines.find((line) => !listedEntry.test(line) && !missingFile.test(line));
    if (failure !== undefined) throw new Error(`sftp: ${failure}`);
    // sftp also says "not found" when its connection has broken.
    if (lines.some((line) => missingFile.test(line))) await run(signal, 'cd .');
    return lines.filter((line) => listedEntry.test(line));
  }

  return {
    async list(folder, signal) {
      return (await ls(folder, signal)).flatMap((line) => {
        const [, size, name] = listedFile.exec(line) ?? [];
        return name === undefined ? [] : [{ name, size: Number(size) }];
      });
    },
    async read(path, range, use, signal) {
      if ((await ls(path, signal)).length === 0) return false;

      const download: Open<string> = (keep, until) =>
        withUnnamedFile(context.spoolDirectory, '', async (copy) => {
          await sessionFor(path)(until, `get ${layoutPathOf(path)} ${copy}`);
          await keep(copy);
        });
      const send = async (copy: string) => use(contentOf(copy, range), lengthOf(range, (await stat(copy)).size));
      await (range.end === undefined ? download(send, signal) : fetchedPacks.use(path, download, signal, send));
      return true;
    },
    async write(path, upload, signal) {
      const target = layoutPathOf(path);
      const draft = `${target}-tmp-${randomBytes(8).toString('hex')}`;
      // As in restic, the group gets access if it can read `config`.
      const isShared = (await ls('config', signal))[0]?.[4] === 'r';
      for (const folder of new Set([dirname(path), dirname(target)])) {
        const isNew = (await run(signal, `-mkdir ${folder}`)).length === 0;
        if (isNew) await run(signal, `-chmod ${isShared ? 770 : 700} ${folder}`);
      }

      try {
        const chmod = `-chmod ${isShared ? 660 : 600} ${draft}`;
        await sessionFor(path)(signal, `put -f ${upload.path} ${draft}`, chmod, `rename ${draft} ${target}`);
      } catch (error) {
        // The protocol has no error for a full disk. A draft that stays behind is ignored by restic.
        const cleaning = run(withTimeout(context.signal, cleanUpTimeoutMs), `-rm ${draft}`, '-df');
        const [, kibibytes] = freeSpace.exec((await cleaning.catch(() => [])).join('\n')) ?? [];
        throw Number(kibibytes) * 1024 < upload.size ? new Error(`${errorMessage(error)}: No space left`) : error;
      }
    },
    async remove(path, signal) {
      if ((await ls(path, signal)).length > 0) await run(signal, `rm ${layoutPathOf(path)}`);
    },
  };
}
