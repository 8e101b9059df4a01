import { mkdir, rmdir } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { isMountPoint } from '../../host/mount-table.ts';
import { unbracketHost } from '../../lib/host-port.ts';
import { diagnosed } from '../diagnosis/diagnosed-error.ts';
import { messagePatterns } from '../message-patterns.ts';
import { mount, mountOptionsOf } from './mount.ts';
import { unmountShare } from './nfs-unmount.ts';
import type { VolumePlugin } from './plugin.ts';

function explainFailure(cause: Error): never {
  if (!messagePatterns.noNfsClient.test(cause.message))
    throw diagnosed(cause, {
      reason: 'VolumeFailed',
      field: 'nfs',
      finding: 'the NFS share cannot be mounted',
      remedy: "export that path to the node's address, and use a server name that the node itself resolves",
    });
  const remedy = 'The node needs mount.nfs and the kernel module nfs: install nfs-common (Debian, Ubuntu) or nfs-utils';
  throw diagnosed(new Error(`${cause.message}${remedy}`, { cause }), {
    reason: 'MountHelperNotFound',
    field: 'nfs',
    finding: 'the node has no NFS client',
    remedy: 'install nfs-common (Debian, Ubuntu) or nfs-utils on the node',
  });
}

/** The API accepts any text as a server. mount and mount.nfs would take some for an option, a tag such as LABEL=, or a list. */
function sourceOf(server: string, path: string): string {
  const host = unbracketHost(server);
  if (isIPv6(host)) return `[${host}]:${path}`;
  if (/^\w[\w.-]*$/.test(server)) return `${server}:${path}`;
  throw diagnosed(new Error(`the NFS server ${JSON.stringify(server)} is not a host name or an IP address`), {
    reason: 'VolumeFailed',
    field: 'nfs.server',
    finding: 'the server is not a host name or an IP address',
    remedy: 'set it to the name or address alone, without a port or options',
  });
}

/** A directory of an NFS server, for all pods that name it. The node needs the client (Debian: `nfs-common`). */
export const nfs: VolumePlugin = {
  name: 'kubernetes.io/nfs',
  handles: (volume, persistent) => volume.nfs !== undefined || persistent?.spec?.nfs !== undefined,
  async setUp({ volume, persistent, directory, signal }) {
    const { server = '', path = '', readOnly = false } = persistent?.spec.nfs ?? volume.nfs ?? {};
    const isReadOnly = readOnly || volume.persistentVolumeClaim?.readOnly === true;
    if (!(await isMountPoint(directory))) {
      const source = sourceOf(server, path);
      await mkdir(directory, { recursive: true, mode: 0o750 });
      await mount(
        'nfs',
        [...(isReadOnly ? ['ro'] : []), ...mountOptionsOf(persistent)],
        source,
        directory,
        signal,
      ).catch(explainFailure);
    }
    return { path: directory, readOnly: isReadOnly, measure: 'file-system' };
  },
  async tearDown(directory, signal) {
    await unmountShare(directory, signal);
    await rmdir(directory);
  },
};
