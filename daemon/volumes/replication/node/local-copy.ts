// One copy on this host: its files, its DRBD device, and the file system on that device.

import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { mountPoints, unmountBelow } from '../../../host/mount-table.ts';
import { argv } from '../../../lib/argv.ts';
import { endsWithin, within } from '../../../lib/bounded-wait.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../../lib/logger.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { thaw } from '../../backups/node/reading/freezer.ts';
import { snapshotsName } from '../../backups/node/reading/paths.ts';
import { removeDirectory } from '../../directories/node/backing.ts';
import { exists } from '../../directories/node/directories.ts';
import { ifShutDown, unmountImage } from '../../directories/node/xfs-image.ts';
import { runXfsProgram } from '../../directories/node/xfs-programs.ts';
import type { CopyFiles } from './copy-files.ts';
import { DrbdDevice } from './drbd/device.ts';
import { killProcessesUsing, processesUsing } from './volume-processes.ts';

/** How long to wait for a call that may in turn be waiting for a suspended write. */
const suspendedCallMs = 5000;
/** A mount replays the journal, and waits while the device is suspended. */
const mountTimeoutMs = 3_600_000;

export class LocalCopy {
  readonly files: CopyFiles;
  readonly device: DrbdDevice;
  readonly #logger: Logger;
  readonly #signal: AbortSignal | undefined;

  constructor(files: CopyFiles, logger: Logger, signal?: AbortSignal) {
    this.files = files;
    this.device = new DrbdDevice(files.id, signal);
    this.#logger = logger;
    this.#signal = signal;
  }

  /** Touches no disk. Only a primary can be mounted. */
  async isMounted(): Promise<boolean> {
    const suffix = `/${basename(this.files.directory)}/mount`;
    return (await mountPoints()).some(({ path }) => path.endsWith(suffix));
  }

  /** XFS shuts down when it meets damage, and stays so until it is mounted again. */
  async isShutDown(): Promise<boolean> {
    const { mountPoint } = this.files;
    return (await isolatedFiles(mountPoint, { signal: this.#signal }).stat(mountPoint).catch(ifShutDown)) === undefined;
  }

  async processes(): Promise<number[]> {
    return (await this.isMounted()) ? processesUsing(await this.#deviceNumber()) : [];
  }

  async mount(): Promise<void> {
    const { mountPoint } = this.files;
    await isolatedFiles(mountPoint, { signal: this.#signal }).mkdir(mountPoint, { recursive: true });
    const options = { signal: this.#signal, timeoutMs: mountTimeoutMs, isTethered: true };
    // With _netdev, systemd unmounts the volume before it stops the network.
    await runProgram('mount', argv`-t xfs -o nouuid,_netdev ${await this.device.path()} ${mountPoint}`, options);

    // The last primary may have ended during a backup.
    const snapshots = join(mountPoint, snapshotsName);
    if (await exists(snapshots)) await removeDirectory(snapshots, this.#signal);
  }

  /** Includes the mounts in pods' directories. It waits while the device is suspended. */
  async unmount(): Promise<void> {
    const number = await this.#deviceNumber();
    for (const { device, root, path } of await mountPoints())
      if (device === number && root !== '/') await unmountBelow(path);
    await unmountImage(this.files.mountPoint);
  }

  /**
   * Ends a primary as a power cut would. DRBD reports suspended writes as successful when it lets go of them, so first
   * nobody must be left to hear of that. `starts` resolves when no container of the pods is starting.
   */
  async cutOff(podUids: readonly string[] = [], starts: Promise<unknown> = Promise.resolve()): Promise<void> {
    const number = await this.#deviceNumber();
    await killProcessesUsing(number, podUids);
    const isShutDown = await this.#shutDown();
    if (!isShutDown && !(await endsWithin(suspendedCallMs, starts)))
      throw new Error('a container is still starting on the volume');
    await killProcessesUsing(number, podUids);
    await this.device.failWrites();
  }

  /** Removes the device. A mounted copy must have been cut off, or this may wait for a peer that has gone. */
  async remove(): Promise<void> {
    if ((await this.device.status())?.state.role === 'Primary') await this.unmount();
    await this.device.remove(this.files);
  }

  /** Removes the device of a copy that no pod is known to have. */
  async takeDown(): Promise<void> {
    if (await this.isMounted()) await this.cutOff();
    await this.remove();
  }

  /** Makes every later call on the file system fail, also for a process of the host. Returns whether that has worked. */
  async #shutDown(): Promise<boolean> {
    const directory = this.files.mountPoint;
    const shutDown = async (): Promise<void> => {
      if (!(await this.isMounted()) || (await this.isShutDown())) return;
      // Nothing could thaw the file system afterwards, and a frozen one never releases its device.
      await within(suspendedCallMs, thaw({ kind: 'file-system', paths: [directory] }));
      // `files` exists only inside the volume, so this can never reach the file system around it.
      const options = { directory: `${directory}/files`, signal: AbortSignal.timeout(suspendedCallMs) };
      await runXfsProgram('xfs_io', argv`-x -c shutdown .`, options);
    };
    try {
      await shutDown();
      return true;
    } catch (err) {
      this.#logger.warn({ err, directory }, 'cannot shut down the file system of a replicated volume');
      return false;
    }
  }

  async #deviceNumber(): Promise<string> {
    return (await readFile(`/sys/block/${basename(await this.device.path())}/dev`, 'utf8')).trim();
  }
}
