// Limits a directory by a project quota of XFS or ext4. Nothing is recorded: the disk says which limit and which project it has.

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fileSystemUsage } from '../../../host/file-system-usage.ts';
import { fileSystemOptionsOf, mountPointOf } from '../../../host/mount-table.ts';
import { argv } from '../../../lib/argv.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { isInstalled } from '../../../lib/program-path.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { mebibytes, runXfsProgram, xfsValue } from './xfs-programs.ts';

/** XFS and ext4, as `statfs` names them. */
const quotaTypes = [0x58465342, 0xef53];
const blockBytes = 4096;
/** Far above the IDs that administrators, Docker and Kubernetes count up from. */
const firstProjectId = 2 ** 30;
const candidateCount = 16;

/** The limit of a directory that has one of its own. `statfs` shows it only while the kernel enforces it. */
export async function quotaOf(path: string, signal?: AbortSignal): Promise<number | undefined> {
  const files = isolatedFiles(path, { signal });
  const own = await files.statfs(path);
  if (!quotaTypes.includes(own.type) || own.blocks >= (await files.statfs(dirname(path))).blocks) return undefined;
  const isOwnDisk = (await files.stat(path)).dev !== (await files.stat(dirname(path))).dev;
  return isOwnDisk ? undefined : own.blocks * own.bsize;
}

const projectOf = (directory: string, signal: AbortSignal | undefined): Promise<number> =>
  xfsValue('lsproj', 'projid', { directory, signal });

/** Whether the directories in `root` can get quotas. In a project of the host's they could not be renamed, and would escape its limit. */
export async function hasProjectQuotas(root: string, signal?: AbortSignal): Promise<boolean> {
  const files = isolatedFiles(root, { signal });
  if (!quotaTypes.includes((await files.statfs(root)).type)) return false;
  const options = await fileSystemOptionsOf(await mountPointOf(await files.realpath(root)));
  return options.includes('prjquota') && (await projectOf(root, signal)) === 0;
}

/** The IDs that a directory may have. They follow from its inode, so one that a pod has set with `chattr` is not taken for Balsa's. */
async function candidatesFor(path: string, signal?: AbortSignal): Promise<number[]> {
  const { ino } = await isolatedFiles(path, { signal }).stat(path);
  const hashOf = (index: number): number => createHash('sha256').update(`${ino}/${index}`).digest().readUInt32BE();
  return Array.from({ length: candidateCount }, (_, index) => firstProjectId + (hashOf(index) % firstProjectId));
}

async function ownProjectOf(path: string, signal?: AbortSignal): Promise<number | undefined> {
  const id = await projectOf(path, signal);
  return (await candidatesFor(path, signal)).includes(id) ? id : undefined;
}

/** -f makes xfs_quota accept ext4. The host's project files are not read. */
async function runQuota(path: string, command: string, signal?: AbortSignal): Promise<string> {
  const mountPoint = await mountPointOf(await isolatedFiles(path, { signal }).realpath(path));
  const args = argv`-x -f -D /dev/null -P /dev/null -c ${command} ${mountPoint}`;
  return runXfsProgram('xfs_quota', args, { directory: path, signal });
}

/** An ID that has no file and no limit on this file system, and no name on this host. */
async function freeProjectFor(path: string, signal?: AbortSignal): Promise<number> {
  const lists = ['/etc/projects', '/etc/projid'].map((file) => readFile(file, 'utf8').catch(ifMissing('')));
  const named = (await Promise.all(lists)).join('\n').split(/\D+/);
  for (const id of await candidatesFor(path, signal)) {
    const report = await runQuota(path, `report -p -b -i -n -N -L ${id} -U ${id}`, signal);
    const row = report.split('\n').find((line) => line.startsWith(`#${id} `)) ?? '';
    if (!named.includes(String(id)) && !/\s[1-9]/.test(row)) return id;
  }
  throw new Error(`no project ID is free for ${path}`);
}

/** Gives a directory a limit of at least `bytes`. The limit comes last, so an interrupted walk of its files is repeated. */
export async function applyQuota(path: string, bytes: number, signal?: AbortSignal): Promise<void> {
  const limitBytes = Math.max(1, Math.ceil(bytes / blockBytes)) * blockBytes;
  const before = await quotaOf(path, signal);
  if (before !== undefined && before >= limitBytes) return;
  const { capacityBytes } = await fileSystemUsage(dirname(path), isolatedFiles(path, { signal }));
  if (limitBytes >= capacityBytes)
    throw new Error(
      `not enough free space: the volume needs ${mebibytes(bytes)}, and the disk of ${dirname(path)} has ${mebibytes(capacityBytes)} in all`,
    );
  const own = await ownProjectOf(path, signal);
  const id = own ?? (await freeProjectFor(path, signal));
  if (own === undefined || before === undefined) await runQuota(path, `project -s -p . ${id}`, signal);
  // Empty files must not use up the disk's inodes either.
  await runQuota(path, `limit -p bhard=${limitBytes} ihard=${limitBytes / blockBytes + 1024} ${id}`, signal);
  // xfs_quota exits with 0 after most failures.
  if (((await quotaOf(path, signal)) ?? 0) < limitBytes)
    throw new Error(`the kernel does not enforce the project quota of ${path}`);
  await runProgram('sync', argv`-f ${path}`, { signal });
}

/** Frees the project ID of a directory that is about to be removed. */
export async function removeQuota(path: string, signal?: AbortSignal): Promise<void> {
  if ((await quotaOf(path, signal).catch(ifMissing(undefined))) === undefined || !isInstalled('xfs_quota')) return;
  const id = await ownProjectOf(path, signal);
  if (id !== undefined) await runQuota(path, `limit -p bhard=0 ihard=0 ${id}`, signal);
}
