import { imageBytesFor, logFor } from '../../../../daemon/volumes/directories/rules/image-size.ts';
import { volumesDirectory } from '../../../harness/machines/storage-machine.ts';
import type { ReplicationSite } from '../site.ts';

export interface PlainDrbd {
  /** Of the resource, its file and its class. */
  readonly name: string;
  readonly minor: number;
  readonly bytes: number;
  /**
   * DRBD answers a flush before its secondary has flushed. With this, only the secondary's file is synchronous, which is
   * the least that makes a commit durable on both disks. The primary keeps its write cache.
   */
  readonly hasDurableStandby: boolean;
}

/** Sets a device up as its guide does, with m1 as the primary, and offers it as a volume. Returns its removal. */
export async function addPlainDrbd(site: ReplicationSite, options: PlainDrbd): Promise<() => Promise<void>> {
  const { name, minor, bytes, hasDurableStandby } = options;
  const primary = site.machineNamed('m1');
  const drbdadm = `drbdadm --config-file /etc/${name}.conf`;
  const hosts = site.machines.map((one) => `on ${one.name} { address ${one.namespace.address}:${7000 + minor}; }`);
  const setUp = (isSynchronous: boolean) => `set -e; cd ${volumesDirectory}
    fallocate --length ${imageBytesFor(bytes)} ${name}
    ${isSynchronous ? `chattr +S ${name}` : ''}
    disk=$(losetup --find --show --direct-io=on --sector-size 4096 ${name})
    echo write ${isSynchronous ? 'through' : 'back'} > /sys/block/\${disk#/dev/}/queue/write_cache
    echo "global { usage-count no; } resource ${name} {
      protocol C; device minor ${minor}; disk $disk; meta-disk internal; ${hosts.join(' ')} }" > /etc/${name}.conf
    ${drbdadm} create-md --force ${name}; ${drbdadm} up ${name}`;
  await Promise.all(site.machines.map((machine) => machine.sh(setUp(hasDurableStandby && machine !== primary))));
  await primary.sh(`set -e; ${drbdadm} wait-connect ${name}
    ${drbdadm} new-current-uuid --clear-bitmap ${name}/0; ${drbdadm} primary ${name}
    mkfs.xfs --unsupported -q -K -l size=${logFor(bytes)} /dev/drbd${minor}
    mount --mkdir /dev/drbd${minor} /${name}; chmod 777 /${name}`);

  const spec = {
    storageClassName: name,
    capacity: { storage: `${bytes}` },
    accessModes: ['ReadWriteOnce'],
    hostPath: { path: `/${name}` },
  };
  await site.server.apply({ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec });

  return async () => {
    await primary.sh(`umount /${name}`);
    for (const machine of site.machines) await machine.sh(`${drbdadm} down ${name}`);
  };
}
