// Prepares a data directory that is a copy, as by cp, rsync or tar, for running pods.
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, readlink, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { namesIn, removeTree } from '../host/files.ts';
import { isMountPoint } from '../host/mount-table.ts';
import { ifMissing } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { doubtAllLayers } from './images/durable-layers.ts';
import { containerdStateDir } from './runtime/containerd/containerd.ts';
import { findShims } from './runtime/containerd/shims/stray-shims.ts';
import { copiedMountsDirectory, moveCopiedMountsAside } from './volumes/copied-mounts.ts';

const containerdDatabase = 'io.containerd.metadata.v1.bolt/meta.db';
const nobody = 65534;

/**
 * Pods outlive balsad. If the data directory is replaced under them, they go on writing to the old volumes, and
 * containerd would forget some of them and start them again. The running containerd still has the old database open.
 */
export async function refuseReplacedUnderPods({ dataDir, runDir }: Pick<Config, 'dataDir' | 'runDir'>): Promise<void> {
  const state = containerdStateDir(dataDir, runDir);
  const pid = Number.parseInt(await readFile(join(state, 'containerd.pid'), 'utf8').catch(ifMissing('')), 10);
  const database = join(dataDir, 'containerd/root', containerdDatabase);
  if (Number.isNaN(pid) || !existsSync(database)) return;

  const current = await stat(database);
  for (const descriptor of await namesIn(`/proc/${pid}/fd`)) {
    const link = `/proc/${pid}/fd/${descriptor}`;
    if (!(await readlink(link).catch(ifMissing(''))).includes(containerdDatabase)) continue;

    const opened = await stat(link).catch(ifMissing(current));
    const isReplaced = opened.ino !== current.ino || opened.dev !== current.dev;
    if (isReplaced && findShims(join(state, 'containerd.sock')).length > 0)
      throw new Error(
        `${dataDir} was replaced by a copy while its pods ran, and they still write to the old files: reboot this host. ` +
          'Next time, run balsad --stop-all before you put a copy back',
      );
  }
}

/**
 * Containers outlive containerd too. A containerd that began a new database would not list them, and the kubelet would
 * start each pod a second time on the same volumes.
 */
export async function refuseLostRootUnderPods({ dataDir, runDir }: Pick<Config, 'dataDir' | 'runDir'>): Promise<void> {
  const root = join(dataDir, 'containerd/root');
  const database = join(root, containerdDatabase);
  if (existsSync(database) && (await stat(database)).size > 0) return;

  const socket = join(containerdStateDir(dataDir, runDir), 'containerd.sock');
  if (findShims(socket).length > 0)
    throw new Error(
      `${root} has lost containerd's database while pods still run, and a start would run each pod twice: put that directory back, or reboot this host`,
    );
}

/** The marker holds its own inode, which no copy keeps, and its own owner, which a copy by `cp -r` loses. */
async function readMarker(file: string): Promise<{ isCopy: boolean; owner: number } | undefined> {
  const [, inode, owner] = /^(\S+) (\d+)\n$/.exec(await readFile(file, 'utf8').catch(ifMissing(''))) ?? [];
  if (inode === undefined) return undefined;
  const { ino, birthtimeMs } = await stat(file);
  return { isCopy: inode !== `${ino}/${birthtimeMs}`, owner: Number(owner) };
}

/** A copy's marker keeps the `recordedOwner`, so that lost owners are reported after a restart too. */
async function writeMarker(file: string, recordedOwner: number | undefined, logger: Logger): Promise<void> {
  await using marker = await open(file, 'w', 0o600);
  if (recordedOwner === undefined)
    await marker.chown(nobody, nobody).catch((err: unknown) => logger.debug({ err }, `${file} keeps its owner`));
  const { ino, birthtimeMs, uid } = await marker.stat();
  await marker.writeFile(`${ino}/${birthtimeMs} ${recordedOwner ?? uid}\n`);
}

/** Returns whether the files have lost their owners. */
async function repair(kubeletRoot: string, markerFile: string, logger: Logger): Promise<boolean> {
  await mkdir(kubeletRoot, { recursive: true });
  const marker = await readMarker(markerFile);
  await moveCopiedMountsAside(kubeletRoot, marker?.isCopy === true, logger);

  if (marker?.isCopy) {
    // Most ways to copy drop extended attributes, which hold a layer's file capabilities and replaced directories.
    logger.warn('the data directory is a copy: its images are unpacked again');
    await doubtAllLayers(join(kubeletRoot, 'image-layers.json'));
    // The copy has put the pods' Secrets on the disk, where the tmpfs would hide them for good.
    const memory = `${kubeletRoot}-memory`;
    if (!(await isMountPoint(memory))) await removeTree(memory);
  }
  if (marker === undefined || marker.isCopy) await writeMarker(markerFile, marker?.owner, logger);
  return marker !== undefined && marker.owner !== (await stat(markerFile)).uid;
}

export interface CopiedData {
  /** What the administrator still has to do. */
  warning(): string | undefined;
}

export async function repairCopiedData(dataDir: string, logger: Logger): Promise<CopiedData> {
  const kubeletRoot = join(dataDir, 'kubelet');
  const markerFile = join(kubeletRoot, 'copy-marker');
  const hasLostOwners = await repair(kubeletRoot, markerFile, logger).catch((err: unknown) => {
    // A node with a full or failing disk must still start, to report that disk.
    logger.warn({ err }, 'cannot check whether the data directory is a copy');
    return false;
  });
  const copiedMounts = copiedMountsDirectory(kubeletRoot);
  const hasCopiedMounts = existsSync(copiedMounts);
  return {
    warning() {
      if (hasLostOwners && existsSync(markerFile))
        return (
          `${dataDir} was copied without its owners, as by cp -r, so pods may be denied their files. Put back a copy by cp -a. ` +
          `Without one, chown the files in ${join(dataDir, 'local-path')} to their pods' users, recreate the pods, and remove ${markerFile}`
        );
      if (hasCopiedMounts && existsSync(copiedMounts))
        return `the data directory was copied while volumes were mounted in it, and ${copiedMounts} has a second copy of their files: delete it if the pods have their data`;
      return undefined;
    },
  };
}
