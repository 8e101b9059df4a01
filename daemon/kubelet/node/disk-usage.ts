import { execFile } from 'node:child_process';

export type DiskUnit = 'bytes' | 'inodes';

/** Room for du's complaints about files that go while it reads. */
const maxOutputBytes = 16 << 20;
/** A mount of a server that is down, in an emptyDir, would hold up eviction for good. */
const timeoutMs = 60_000;

/**
 * What directories hold together, without what is mounted in them. What does not exist, or goes meanwhile, counts as nothing; what
 * cannot be read rejects.
 */
export function usageOf(paths: readonly string[], unit: DiskUnit = 'bytes'): Promise<number> {
  if (paths.length === 0) return Promise.resolve(0);
  const args = ['-sxc', unit === 'bytes' ? '--block-size=1' : '--inodes', '--', ...paths];
  const options = { env: { ...process.env, LC_ALL: 'C' }, maxBuffer: maxOutputBytes, timeout: timeoutMs };
  return new Promise((resolve, reject) => {
    execFile('du', args, options, (error, stdout, stderr) => {
      const total = /(\d+)\ttotal\n$/.exec(stdout)?.[1];
      const problem = stderr.split('\n').find((line) => line !== '' && !line.endsWith('No such file or directory'));
      if (total !== undefined && problem === undefined) resolve(Number(total));
      else reject(new Error(`cannot measure disk usage: ${problem ?? error?.message}`));
    });
  });
}
