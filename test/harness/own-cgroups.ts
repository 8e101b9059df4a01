import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventuallySucceeds } from '../../daemon/lib/testing/eventually.ts';

/** In cgroup v2, systemd hands on only the controllers that its units ask for. */
function delegateControllers(root: string): void {
  const available = readFileSync(join(root, 'cgroup.controllers'), 'utf8');
  for (const controller of available.match(/\b(cpu|memory|pids|hugetlb)\b/g) ?? [])
    writeFileSync(join(root, 'cgroup.subtree_control'), `+${controller}`);
}

/** Makes a cgroup in every hierarchy: a system or a node takes them for its roots, and so stays out of this host's. */
export function makeCgroups(name: string): readonly string[] {
  const mounts = readFileSync('/proc/mounts', 'utf8')
    .split('\n')
    .map((line) => line.split(' '));
  return mounts
    .filter(([, point, type]) => point?.startsWith('/sys/fs/cgroup') && type?.startsWith('cgroup'))
    .map(([, point = '']) => {
      if (point === '/sys/fs/cgroup') delegateControllers(point);
      mkdirSync(join(point, name));
      if (point.endsWith('/cpuset'))
        for (const file of ['cpuset.cpus', 'cpuset.mems'])
          writeFileSync(join(point, name, file), readFileSync(join(point, file)));
      return join(point, name);
    });
}

/** A cgroup otherwise gets as much CPU time as one thread. */
export function weighAsHost(cgroups: readonly string[]): void {
  for (const path of cgroups.map((cgroup) => join(cgroup, 'cpu.shares')))
    if (existsSync(path)) writeFileSync(path, '4096');
}

function removeCgroup(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  rmdirSync(path);
}

/** In cgroup v1, a frozen process outlives its kill. */
function thaw(path: string): void {
  if (!existsSync(join(path, 'freezer.state'))) return;
  writeFileSync(join(path, 'freezer.state'), 'THAWED');
  for (const entry of readdirSync(path, { withFileTypes: true })) if (entry.isDirectory()) thaw(join(path, entry.name));
}

/** Removes cgroups whose processes have been killed, as soon as those are gone. */
export async function destroyCgroups(cgroups: readonly string[]): Promise<void> {
  for (const path of cgroups) thaw(path);
  for (const path of cgroups) await eventuallySucceeds(`${path} is empty`, () => removeCgroup(path), 60_000, 20);
}

const remount = `grep -E '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? ' /proc/mounts | while read -r source point type options _; do
  umount -l "$point"
  mount -t "$type" -o "$options" "$source" "$point"
  # In cgroup v2 only a cgroup without processes hands controllers on.
  if [ "$type" = cgroup2 ]; then mkdir -p "$point/init"; echo $$ > "$point/init/cgroup.procs"; fi
done
# The host's systemd would make slices in the host's tree.
mount --bind /dev/null /proc/1/comm
exec "$@"`;

/** The command line that runs `command` with `cgroups` as its roots. A node's limits on `kubepods` then reach no other node. */
export function inCgroups(cgroups: readonly string[], command: readonly string[]): string[] {
  const enter = [...cgroups.map((path) => `echo $$ > ${path}/cgroup.procs`), 'exec "$@"'].join('\n');
  return ['sh', '-ec', enter, 'sh', 'unshare', '--cgroup', '--mount', 'sh', '-ec', remount, 'sh', ...command];
}
