// A host like an unprivileged LXC container: a user namespace that owns its network, mounts, processes and cgroups.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { killProcesses, outputOf, runCommand } from './commands.ts';
import type { Namespace } from './namespace.ts';
import { destroyCgroups, makeCgroups } from './own-cgroups.ts';

const rootOutside = 100_000;
/** Proxmox's default. The second row lets the container's root read a checkout that only this host's root may. */
const idMap = `0 ${rootOutside} 65536\n65536 0 1\n`;

const boot = `
mount -t sysfs sysfs /sys
for directory in /run /var/lib /var/log; do mount -t tmpfs tmpfs $directory; done
[ -e /sys/fs/cgroup/cgroup.procs ] || mount -t tmpfs tmpfs /sys/fs/cgroup
echo "$1" | while read -r source point type options _; do
  mkdir -p "$point"
  mount -t "$type" -o "$options" "$source" "$point"
  # In cgroup v2 only a cgroup without processes hands controllers on.
  if [ "$type" = cgroup2 ]; then mkdir "$point/init"; echo 1 > "$point/init/cgroup.procs"; fi
done
mount --make-rshared /
ip link set lo up
ip link add eth0 type veth peer name peer0
ip address add 10.77.0.2/24 dev eth0
ip link set peer0 up
ip link set eth0 up
ip route add default via 10.77.0.1
echo booted
# As process 1, the shell reaps orphans while it waits.
sleep infinity & wait`;

export type UserNamespaceHost = Pick<Namespace, 'name' | 'address' | 'enter' | 'exec' | 'destroy'> & {
  /** Removes the cgroups, once `destroy` has ended all processes. */
  remove(): Promise<void>;
};

export async function bootUserNamespace(name: string): Promise<UserNamespaceHost> {
  const cgroups = makeCgroups(name);
  for (const path of cgroups)
    for (const file of ['.', ...readdirSync(path).filter((one) => /^(cgroup\.|tasks$)/.test(one))])
      chownSync(join(path, file), rootOutside, rootOutside);
  const mounts = readFileSync('/proc/mounts', 'utf8').match(/^\S+ \/sys\/fs\/cgroup\S* cgroup2? .*$/gm) ?? [];
  // A setuid mount would run as this host's root, who is an ordinary user inside.
  const outer = 'mount --bind -o nosuid /usr/bin /usr/bin; exec unshare --user --keep-caps "$@"';
  const inner = 'unshare --setuid=0 --setgid=0 --net --uts --ipc --cgroup --pid --mount-proc --kill-child';
  const script = `echo unshared; read -r _; exec ${inner} sh -ec "$0" sh "$1"`;
  const holder = spawn('unshare', ['--mount', 'sh', '-ec', outer, 'sh', 'sh', '-c', script, boot, mounts.join('\n')]);
  const complaints = text(holder.stderr);
  const nextLine = (): Promise<unknown> =>
    Promise.race([
      once(holder.stdout, 'data'),
      complaints.then((said) => Promise.reject(new Error(`${name} has ended: ${said}`))),
    ]);
  await nextLine();
  for (const path of cgroups) writeFileSync(join(path, 'cgroup.procs'), String(holder.pid));
  for (const map of ['uid_map', 'gid_map']) writeFileSync(`/proc/${holder.pid}/${map}`, idMap);
  holder.stdin.end('\n');
  await nextLine();
  const init = execFileSync('pgrep', ['-P', String(holder.pid)], { encoding: 'utf8' }).trim();
  const isUnified = (path: string): boolean => readdirSync(path).includes('cgroup.controllers');
  const homes = cgroups.map((path) => (isUnified(path) ? join(path, 'init') : path));
  for (const path of homes) writeFileSync(join(path, 'cgroup.procs'), String(holder.pid));
  const enterCgroups = [...homes.map((path) => `echo $$ > ${path}/cgroup.procs`), 'exec "$@"'].join('\n');
  const enter = (command: readonly string[]): [string, string[]] => [
    'sh',
    ['-ec', enterCgroups, 'sh', 'nsenter', `--target=${init}`, '--all', '--', ...command],
  ];
  return {
    name,
    address: '10.77.0.2',
    enter,
    exec: async (command, options) => outputOf(command.join(' '), await runCommand(...enter(command), options)),
    destroy: () => killProcesses([Number(init)]),
    remove: () => destroyCgroups(cgroups),
  };
}
