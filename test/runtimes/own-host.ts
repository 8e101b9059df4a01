import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { usesSystemdCgroups } from '../../daemon/kubelet/containerd-config.ts';
import { eventually } from '../../daemon/lib/testing/eventually.ts';
import { inCgroups, makeCgroups, removeCgroup } from '../harness/own-cgroups.ts';

/** `$0` is a scratch directory, and the parts of /run in `$KEPT` stay. The shell stays too: as process 1 it reaps orphans. */
const ownFiles = `
mkdir "$0/run" "$0/etc" "$0/lib" "$0/log"
mount -t tmpfs -o mode=755 run "$0/run"
for name in $KEPT; do
  if [ -d "/run/$name" ]; then mkdir "$0/run/$name"; mount --rbind "/run/$name" "$0/run/$name"; fi
done
mount --no-mtab --move "$0/run" /run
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
ip link set lo up
BALSA_PRIVATE_NETWORK=1 "$@"
exit $?`;

/**
 * Calls `run` with a command line that runs `command` on a host of its own: network, /etc, /run, /var/lib and /var/log, and also processes
 * and cgroups. Those two are the host's where systemd manages cgroup v2, as the runtime must tell it process ids.
 */
export async function onOwnHost<T>(command: readonly string[], run: (command: string[]) => Promise<T>): Promise<T> {
  const scratch = mkdtempSync(join(tmpdir(), 'cri-'));
  const withSystemd = usesSystemdCgroups();
  const cgroups = withSystemd ? [] : makeCgroups(`balsa-runtime-${process.pid}`);
  const unshare = ['unshare', '--net', '--mount', ...(withSystemd ? [] : ['--pid', '--kill-child', '--mount-proc'])];
  const inside = [
    ...unshare,
    'env',
    `KEPT=${withSystemd ? 'systemd dbus' : ''}`,
    'sh',
    '-ec',
    ownFiles,
    scratch,
    ...command,
  ];
  try {
    return await run(withSystemd ? inside : inCgroups(cgroups, inside));
  } finally {
    for (const path of cgroups) await eventually(`${path} is empty`, () => removeCgroup(path) ?? true);
    rmSync(scratch, { recursive: true, force: true });
  }
}
