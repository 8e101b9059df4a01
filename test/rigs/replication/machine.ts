import { mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { availableParallelism } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { benchAddresses } from '../../bench/common/testbed.ts';
import { sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import type { ScriptResult } from '../../harness/machines/machine.ts';
import { UmlMachine } from '../../harness/machines/uml-machine.ts';
import type { Switch } from '../../harness/namespace.ts';

export const volumesDirectory = '/var/lib/balsa/local-path';
const shellPort = 2323;

/** Returns a directory with the programs that the machines' image lacks. */
export const extraPackages = () =>
  unpackPackages({ suite: 'bookworm', packages: ['xfsprogs', 'libinih1', 'liburcu8', 'socat'] });

export interface MachineOptions {
  readonly wires: Switch;
  /** A directory of the host that has `dist`. The machine sees it at the same path, like `logs`. */
  readonly share: string;
  readonly logs: string;
}

/** Starting a process is dear on user-mode Linux, so this script stands in for systemd, and socat for sshd. */
function initScript({ name, namespace }: UmlMachine, { wires, share, logs }: MachineOptions): string {
  const programs = dirname(process.env['BALSA_NATIVE_DIR']!);
  const path = [`${programs}/bin`, '/usr/sbin', '/usr/bin', `${programs}/fallback`].join(delimiter);
  // Unlike hostfs itself, an overlay keeps a closed file in the page cache.
  const overlays = [programs, fetched.postgresql()].map(
    (directory) => `none ${directory} overlay X-mount.mkdir,lowerdir=/mnt${directory}:/srv`,
  );
  return `export PATH=${path} HOME=/root NODE_COMPILE_CACHE=${share}/compile-cache
export BALSA_NATIVE_DIR=${process.env['BALSA_NATIVE_DIR']} BALSA_CNI_BIN_DIR=${process.env['BALSA_CNI_BIN_DIR']}
echo 'none /proc proc
none /sys sysfs
none /sys/fs/cgroup cgroup2
none /run tmpfs
none /run/lock tmpfs X-mount.mkdir
none /dev/pts devpts X-mount.mkdir
none ${share} hostfs X-mount.mkdir,${share}
none ${logs} hostfs X-mount.mkdir,${logs}
/dev/ubdb ${volumesDirectory} ext4 X-mount.mkdir,noinit_itable
${overlays.join('\n')}' > /etc/fstab
mount --all
mount --make-rshared /
exec >> ${logs}/${name}.log 2>&1 < /dev/null
test -e /usr/bin/socat || (cd /mnt${extraPackages()}; cp -a sbin usr/*bin usr/lib /usr)
ln -s /proc/self/fd /dev/fd
ln -s /proc/self/fd/0 /dev/stdin
echo ${name} > /proc/sys/kernel/hostname
echo nameserver ${wires.prefix}.1 > /etc/resolv.conf
echo 'link set lo up
link set vec1 name eth1 up
address add ${namespace.address}/24 dev eth1
route add default via ${wires.prefix}.1' | ip -batch -

dmesg --follow-new --time-format=iso &
socat TCP-LISTEN:${shellPort},fork,range=${benchAddresses[0]}/32 EXEC:sh,nofork,stderr &
while :; do
  node ${nodeOptions.join(' ')} ${share}/dist/balsad.js $(cat ${share}/${name}.flags) &
  echo $! > /run/balsad.pid
  wait $!
  while sleep 1 && test -e /run/balsad.stopped; do :; done
done`;
}

/** A node with a kernel of its own, and a second disk for its volumes. */
export class StorageMachine extends UmlMachine {
  readonly #share: string;
  readonly #volumesDisk: string;

  constructor(name: string, options: MachineOptions) {
    super(name, options.wires);
    this.hostCpu = Number(this.namespace.address.split('.')[3]) % availableParallelism();
    this.#share = options.share;
    this.#volumesDisk = join(options.share, `${name}.disk`);
    mkdirSync(options.logs, { recursive: true });
    sh(`mkfs.ext4 -q -m 0 ${this.#volumesDisk} 4G`);
    writeFileSync(join(options.share, `${name}.init`), initScript(this, options));
  }

  /** Sets the flags for balsad's next start. */
  configure(flags: readonly string[]): void {
    writeFileSync(join(this.#share, `${this.name}.flags`), flags.join(' '));
  }

  override powerOn(): Promise<void> {
    const init = `"/bin/mount -t hostfs -o ro none /mnt; . /mnt${this.#share}/${this.name}.init"`;
    const kernel = ['ncpus=1', 'mem=1500M', `ubdb=${this.#volumesDisk}`, 'rootflags=noinit_itable', 'console=tty0'];
    return super.powerOn(...kernel, 'init=/bin/sh', '--', '-c', init);
  }

  override async try(script: string, timeoutMs = 300_000): Promise<ScriptResult> {
    const socket = connect({ host: this.namespace.address, port: shellPort, signal: AbortSignal.timeout(timeoutMs) });
    socket.end(`(${script}\n) < /dev/null; echo "exit $?"\n`);
    const answer = await text(socket).catch(errorMessage);
    const [, output = answer, code = -1] = /^(.*)exit (\d+)\n$/s.exec(answer) ?? [];
    return { code: Number(code), output: output.trimEnd() };
  }

  /** Kills balsad, which stays down until `startDaemon` or the next boot. */
  async killDaemon(): Promise<void> {
    await this.sh(': > /run/balsad.stopped; read pid < /run/balsad.pid; kill -9 $pid || test ! -e /proc/$pid');
  }

  async startDaemon(): Promise<void> {
    await this.sh('rm -f /run/balsad.stopped');
  }

  /** The host's ext4 refuses writes to an immutable file even if it is open, and the machine sees I/O errors. */
  setDiskFailing(isFailing: boolean): void {
    sh(`chattr ${isFailing ? '+i' : '-i'} ${this.#volumesDisk}`);
  }

  override destroy(): void {
    super.destroy();
    this.setDiskFailing(false);
  }
}
