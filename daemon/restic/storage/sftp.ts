// A repository on an SFTP server. Each request is one run of OpenSSH's sftp, which fetches only whole files.
import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Repository } from '../../config/backup-config.ts';
import { ProgramError, runProgram } from '../../lib/run-program.ts';
import { withUnnamedFile } from '../../lib/unnamed-file.ts';
import { parseSftpLocation, withAccess } from '../access.ts';
import { layoutPathOf, lengthOf, type Storage, transferTimeoutMs } from './storage.ts';

/** sftp exits with 1 for every failed command, so only its text tells that a file is missing. */
const isMissing = (error: unknown): boolean =>
  error instanceof ProgramError && error.exitCode === 1 && /not found|No such file/.test(error.stderr);

export function sftpStorage(repository: Repository, spoolDirectory: string): Storage {
  const { user, host, port, path: root } = parseSftpLocation(repository.location);

  /** Runs commands in the repository's directory. A command that begins with `-` may fail. */
  const run = (signal: AbortSignal, ...commands: string[]): Promise<string> =>
    withAccess(repository, async ({ env: { PATH, HOME }, sshOptions }) => {
      const options = [...sshOptions, ...(user ? [`User=${user}`] : []), ...(port ? [`Port=${port}`] : [])];
      const args = ['-b', '-', ...options.map((option) => `-o${option}`), '--', `[${host}]`];
      const input = [`cd "${root.replace(/["\\]/g, '\\$&')}"`, ...commands, ''].join('\n');
      const { stdout } = await runProgram('sftp', args, {
        input,
        env: { PATH, HOME },
        signal,
        timeoutMs: transferTimeoutMs,
      });
      return stdout;
    });

  const unlessMissing = (running: Promise<string>): Promise<string | undefined> =>
    running.catch((error: unknown) => (isMissing(error) ? undefined : Promise.reject(error)));

  return {
    async list(folder, signal) {
      const lines = (await unlessMissing(run(signal, `ls -ln ${folder}`))) ?? '';
      const files = lines.matchAll(/^-.* (\d+) \w{3} +\d+ +[\d:]+ \S*([0-9a-f]{64})$/gm);
      return [...files].map(([, size, name = '']) => ({ name, size: Number(size) }));
    },
    read: (path, range, use, signal) =>
      withUnnamedFile(spoolDirectory, '', async (copy) => {
        if ((await unlessMissing(run(signal, `get ${layoutPathOf(path)} ${copy}`))) === undefined) return false;
        const content = createReadStream(copy, range);
        await use(content, lengthOf(range, (await stat(copy)).size)).finally(() => content.destroy());
        return true;
      }),
    async write(path, upload, signal) {
      const target = layoutPathOf(path);
      const draft = `${target}-tmp-${randomBytes(8).toString('hex')}`;
      const commands = [`-mkdir ${dirname(target)}`, `put -f ${upload.path} ${draft}`, `rename ${draft} ${target}`];
      await run(signal, ...commands);
    },
    remove: async (path, signal) => void (await unlessMissing(run(signal, `rm ${layoutPathOf(path)}`))),
  };
}
