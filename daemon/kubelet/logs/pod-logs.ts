import { mkdirSync } from 'node:fs';
import { readdir, realpath, rm, rmdir, stat, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { createIn, namesIn, removeTree } from '../../host/files.ts';
import { ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { type KubeletPaths, podsDirectory } from '../paths.ts';

/** Log collectors follow `/var/log/containers/*.log`: beside the directory of pods' logs, wherever that is. */
const linksDirectory = (paths: KubeletPaths): string => join(dirname(paths.podLogs), 'containers');

/**
 * A collector that mounts these directories may be a node's first pod. It cannot start until they exist, if its
 * hostPath has the type Directory.
 */
export function makeLogDirectories(paths: KubeletPaths, logger: Logger): void {
  try {
    for (const directory of [paths.podLogs, linksDirectory(paths)]) mkdirSync(directory, { recursive: true });
  } catch (err) {
    logger.warn({ err }, "cannot create the directories of pods' logs");
  }
}

const suffix = '.log';
const maxNameLength = 255 - suffix.length;

/** `<pod>_<namespace>_<container>-<container id>.log`: collectors read these four from the name. */
function linkPath(paths: KubeletPaths, { metadata }: Pod, container: string, id: string): string {
  const name = `${metadata?.name}_${metadata?.namespace}_${container}-${id}`.slice(0, maxNameLength);
  return join(linksDirectory(paths), `${name}${suffix}`);
}

export async function linkContainerLog(
  paths: KubeletPaths,
  pod: Pod,
  container: string,
  id: string,
  log: string,
): Promise<void> {
  await createIn(linksDirectory(paths), () => symlink(log, linkPath(paths, pod, container, id)));
}

export const unlinkContainerLog = (paths: KubeletPaths, pod: Pod, container: string, id: string): Promise<void> =>
  rm(linkPath(paths, pod, container, id), { force: true });

/** The restart count in the name of a log, rotated or not; undefined for another file. */
export function runOfLog(name: string): number | undefined {
  const digits = /^(\d+)\.log/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Returns a container's log directory, and the files outside it that take up space: cri-dockerd only links to Docker's logs. */
export async function withLinkedLogs(directory: string): Promise<string[]> {
  const paths = [directory];
  const isDirectory = (await stat(directory).catch(ifMissing(undefined)))?.isDirectory();
  const entries = isDirectory ? await readdir(directory, { withFileTypes: true }).catch(ifMissing([])) : [];
  for (const link of entries.filter((entry) => entry.isSymbolicLink())) {
    const log = await realpath(join(directory, link.name)).catch(ifMissing(undefined));
    if (log === undefined) continue;
    // The rotated log files are included.
    const names = (await namesIn(dirname(log))).filter((name) => name.startsWith(basename(log)));
    paths.push(...names.map((name) => join(dirname(log), name)));
  }
  return paths;
}

/** Takes away the links whose logs have gone. */
export async function removeDeadLogLinks(paths: KubeletPaths): Promise<void> {
  const directory = linksDirectory(paths);
  for (const name of await namesIn(directory)) {
    const path = join(directory, name);
    const alive = await realpath(path).then(
      () => true,
      (error: NodeJS.ErrnoException) => error.code !== 'ENOENT',
    );
    if (!alive) await rm(path, { force: true });
  }
}

/** Removes the logs of these pods; others' logs may be beside them. */
export async function removeLogsOf(paths: KubeletPaths, uids: readonly string[]): Promise<void> {
  for (const name of await namesIn(paths.podLogs))
    if (uids.includes(name.split('_')[2] ?? '')) await removeTree(join(paths.podLogs, name));
}

/** Removes the logs of all pods that have a directory on this node. */
export async function removePodLogs(paths: KubeletPaths): Promise<void> {
  await removeLogsOf(paths, await namesIn(podsDirectory(paths)));
  await removeDeadLogLinks(paths);
  for (const directory of [paths.podLogs, linksDirectory(paths)])
    await rmdir(directory).catch((error: NodeJS.ErrnoException) => {
      // Others' logs are in it, or it is a mount point or a link of the administrator's.
      if (!['ENOTEMPTY', 'ENOENT', 'EBUSY', 'ENOTDIR'].includes(error.code ?? '')) throw error;
    });
}
