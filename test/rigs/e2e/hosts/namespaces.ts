// Hosts on this kernel, each booted by the container image's entrypoint on an overlay of this machine's files.
// The suite runs commands in the mount namespace of a node's process 1, and writes to host paths: both stay in that node.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { projectRoot } from '../../../../scripts/lib/project-files.ts';
import { shippedStack } from '../../../../scripts/test/shipped-stack.ts';
import { NamespaceMachine } from '../../../harness/machines/machine.ts';
import { destroyCgroups, makeCgroups, weighAsHost } from '../../../harness/own-cgroups.ts';
import { eventually, programsIn, type Teardown } from '../../../harness/test-node.ts';
import { type Hosts, networkPrefix } from './hosts.ts';
import { createNetwork } from './network.ts';

/** Runs in the host's directory. The shell stays as process 1, to reap orphans. */
const boot = `hostname "$0"
mkdir root work
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work overlay root
for path in tmp mnt run var/lib var/log; do mkdir -p "disk/$path"; mount --bind "disk/$path" "root/$path"; done
chmod 1777 root/tmp
for path in "$PROJECT" "$DIST"; do mkdir -p "root$path"; mount --bind -o ro "$path" "root$path"; done
mount -t proc proc root/proc
mount -t sysfs sysfs root/sys
mount -t tmpfs tmpfs root/sys/fs/cgroup
grep -E '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? ' /proc/mounts | while read -r _ path _; do mkdir -p "root$path"; mount --bind "$path" "root$path"; done
mount --rbind /dev root/dev
cd root
mkdir .run .old
pivot_root . .old
umount --lazy /.old
cd /
"$PROJECT/deploy/container/entrypoint" "$@" & wait`;

const kinds = ['mount', 'uts', 'ipc', 'pid'];

export async function namespaceHosts(
  scope: Teardown,
  scratch: string,
  dist = join(projectRoot, 'dist'),
  { plug } = createNetwork(scope),
): Promise<Hosts> {
  const stack = await shippedStack();
  const shippedBin = stack.PATH.split(':')[0];
  const env = {
    ...stack,
    PATH: `${shippedBin}:/usr/local/bin:/usr/sbin:/usr/bin`,
    PROJECT: projectRoot,
    DIST: resolve(dist, '..'),
  };
  return {
    client: await plug('client'),
    async start(name, flags, given) {
      const cwd = join(scratch, name);
      const files = {
        ...given,
        '/etc/machine-id': '',
        '/etc/hostname': `${name}\n`,
        '/etc/hosts': `127.0.0.1 localhost\n127.0.1.1 ${name}\n`,
        '/etc/resolv.conf': `nameserver ${networkPrefix}.1\n`,
      };
      for (const [program, words] of Object.entries(programsIn(dist, join(shippedBin, 'node'))))
        files[`/usr/local/bin/${program}`] = `#!/bin/sh\nexec '${words.join("' '")}' "$@"\n`;
      for (const [path, text] of Object.entries(files)) {
        const file = join(cwd, path.startsWith('/var/') ? 'disk' : 'upper', path);
        mkdirSync(dirname(file), { recursive: true });
        writeFileSync(file, text, { mode: 0o755 });
      }
      const network = await plug(name);
      const cgroups = makeCgroups(network.name);
      weighAsHost(cgroups);
      const enterCgroups = `${cgroups.map((path) => `echo $$ > ${path}/cgroup.procs`).join('\n')}\nexec "$@"`;
      const unshare = ['unshare', ...kinds.map((kind) => `--${kind}`), '--kill-child', 'sh', '-ec', boot, name];
      const log = openSync(join(cwd, 'log'), 'w');
      const command = network.enter(['sh', '-ec', enterCgroups, 'sh', ...unshare, ...flags]);
      const child = spawn(...command, { cwd, env, stdio: ['ignore', log, log], detached: true });
      const ended = once(child, 'exit');
      scope.teardown(async () => {
        child.kill('SIGKILL');
        await ended;
        await destroyCgroups(cgroups);
      });
      const init = await eventually(`${name} boots`, () => network.exec(['pgrep', '-P', `${child.pid}`]));
      const machine = new NamespaceMachine(name, Number(init), [...kinds, 'net']);
      return {
        address: network.address,
        sh: (script) => machine.sh(script),
        log: async () => readFileSync(join(cwd, 'log'), 'utf8'),
      };
    },
  };
}
