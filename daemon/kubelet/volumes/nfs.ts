import { mkdir, rmdir } from 'node:fs/promises';
import { runProgram } from '../../lib/run-program.ts';
import { isMountPoint } from '../mount-table.ts';
import { mount, mountOptionsOf } from './mount.ts';
import type { VolumePlugin } from './plugin.ts';

/** A directory of an NFS server, for all pods that name it. The node needs the client (Debian: `nfs-common`). */
export const nfs: VolumePlugin = {
  name: 'kubernetes.io/nfs',
  handles: (volume, persistent) => volume.nfs !== undefined || persistent?.spec?.nfs !== undefined,
  async setUp({ volume, persistent, directory, signal }) {
    const { server = '', path = '', readOnly = false } = persistent?.spec.nfs ?? volume.nfs ?? {};
    const isReadOnly = readOnly || volume.persistentVolumeClaim?.readOnly === true;
    if (!(await isMountPoint(directory))) {
      await mkdir(directory, { recursive: true, mode: 0o750 });
      await mount(
        'nfs',
        [...(isReadOnly ? ['ro'] : []), ...mountOptionsOf(persistent)],
        `${server}:${path}`,
        directory,
        signal,
      );
    }
    return { path: directory, readOnly: isReadOnly, measure: 'file-system' };
  },
  async tearDown(directory) {
    if (await isMountPoint(directory)) await runProgram('umount', [directory]);
    await rmdir(directory);
  },
};
