import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { destroyCgroups, inCgroups, makeCgroups } from '../../harness/own-cgroups.ts';

/** `$0` is a scratch directory. The shell stays: as process 1 it reaps orphans. */
const ownFiles = `
mkdir "$0/etc" "$0/lib" "$0/log"
mount -t tmpfs -o mode=755 run /run
mount -t tmpfs etc "$0/etc"
mkdir "$0/etc/upper" "$0/etc/work"
mount -t overlay -o "lowerdir=/etc,upperdir=$0/etc/upper,workdir=$0/etc/work" etc /etc
rm -rf /etc/crio /etc/docker /etc/containers /etc/cni
mount --bind "$0/lib" /var/lib
mount --bind "$0/log" /var/log
# On cgroup v1, CRI-O would use the controllers that the kernel has but the host has not mounted.
if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
  awk '$2 != 0' /proc/cgroups > "$0/cgroups"
  mount --bind "$0/cgroups" /proc/cgroups
fi
mount --make-rshared /
mount --make-rprivate /proc
ip link set lo up
BALSA_PRIVATE_NETWORK=1 "$@"
exit $?`;

const unshare = ['unshare', '--net', '--mount', '--pid', '--kill-child', '--mount-proc'];

/** Calls `run` with a command line that gives `command` a host of its own: network, processes, cgroups, /etc, /run, /var/lib and /var/log. */
export async function onOwnHost<T>(command: readonly string[], run: (command: string[]) => Promise<T>): Promise<T> {
  const scratch = mkdtempSync(join(tmpdir(), 'balsa-host-'));
  const cgroups = makeCgroups(`balsa-runtime-${process.pid}`);
  try {
    return await run(inCgroups(cgroups, [...unshare, 'sh', '-ec', ownFiles, scratch, ...command]));
  } finally {
    await destroyCgroups(cgroups);
    rmSync(scratch, { recursive: true, force: true });
  }
}
