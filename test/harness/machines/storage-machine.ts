import { mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { availableParallelism } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { benchAddresses } from '../../bench/common/testbed.ts';
import { runCommand, sh } from '../commands.ts';
import { fetched } from '../fetched-programs.ts';
import type { Namespace, Switch } from '../namespace.ts';
import type { ScriptResult } from './machine.ts';
import type { Image } from './uml-image.ts';
import { UmlMachine } from './uml-machine.ts';

export const volumesDirectory = '/var/lib/balsa/local-path';
const shellPort = 2323;

/** Returns a directory with the programs that the machines' image lacks. */
export const extraPackages = () =>
  unpackPackages({ suite: 'bookworm', packages: ['xfsprogs', 'libinih1', 'liburcu8', 'socat'] });

/** Puts a build where the machines look for it. Each balsad runs it from its next start on. */
export function installBuild(dist: string, share: string, shippedNative = process.env['BALSA_NATIVE_DIR']): void {
  sh(`rsync --archive --exclude=types --exclude='*.map' ${dist}/ ${share}/dist`);
  // The checkout's DNS responder is built by the default compiler, and may need a newer libstdc++ than the machines have.
  sh(`install ${shippedNative}/balsa-dns ${share}/dist/native`);
  sh(`echo '{ "type": "module" }' > ${share}/package.json`);
  // Node.js writes its compile cache at an orderly exit, which the machines' balsad never has.
  sh(`NODE_COMPILE_CACHE=compile-cache node ${nodeOptions.join(' ')} dist/balsad.js --version`, share);
}

export interface MachineOptions {
  readonly wires: Switch;
  /** A directory of the host that has `dist`. The machine sees it at the same path, like `logs`. */
  readonly share: string;
  readonly logs: string;
  /** The host from which commands are sent. Default: this process, on a `Testbed`. */
  readonly client?: Namespace;
  readonly memoryMebibytes?: number;
  /** The size of the volumes' disk. */
  readonly diskGibibytes?: number;
}

/** Has the archive's programs. */
export const shippedPrograms = (): string => dirname(process.env['BALSA_NATIVE_DIR']!);

/** The lines of fstab for the host's files and the volumes' disk. The host's root directory must be at /mnt. */
export function siteMounts({ share, logs }: MachineOptions): string {
  // Unlike hostfs itself, an overlay keeps a closed file in the page cache.
  const overlays = [shippedPrograms(), fetched.postgresql()].map(
    (directory) => `none ${directory} overlay X-mount.mkdir,lowerdir=/mnt${directory}:/srv`,
  );
  return `none ${share} hostfs X-mount.mkdir,${share}
none ${logs} hostfs X-mount.mkdir,${logs}
/dev/ubdb ${volumesDirectory} ext4 X-mount.mkdir,noinit_itable
${overlays.join('\n')}`;
}

/** The arguments with which socat serves `StorageMachine.try`. */
export const shellListener = ({ client }: MachineOptions): string =>
  `TCP-LISTEN:${shellPort},fork,range=${client?.address ?? benchAddresses[0]}/32 EXEC:sh,nofork,stderr`;

/**
 * User-mode Linux sometimes leaves a flush in its disk's queue until the next request, which can take five seconds.
 * This Perl program makes such a request every 20 ms.
 */
const diskQueueKicker = `open my $disk, '<', '/dev/ubdb' or die $!;
while (1) { sysseek $disk, 4096 * int rand 2**20, 0; sysread $disk, my $block, 4096; select undef, undef, undef, 0.02 }`;

/** Starting a process is dear on user-mode Linux, so this script stands in for systemd, and socat for sshd. */
function initScript({ name, namespace }: UmlMachine, options: MachineOptions): string {
  const { wires, share, logs } = options;
  const programs = shippedPrograms();
  const path = [`${programs}/bin`, '/usr/sbin', '/usr/bin', `${programs}/fallback`].join(delimiter);
  return `export PATH=${path} HOME=/root NODE_COMPILE_CACHE=${share}/compile-cache
export BALSA_NATIVE_DIR=${process.env['BALSA_NATIVE_DIR']} BALSA_CNI_BIN_DIR=${process.env['BALSA_CNI_BIN_DIR']}
echo 'none /proc proc
none /sys sysfs
none /sys/fs/cgroup cgroup2
none /run tmpfs
none /run/lock tmpfs X-mount.mkdir
none /dev/pts devpts X-mount.mkdir
none /dev/shm tmpfs X-mount.mkdir
${siteMounts(options)}' > /etc/fstab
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
socat ${shellListener(options)} &
perl ${share}/kick-disk-queue.pl &
echo ${share}/dist/balsad.js > /run/balsad.program
while :; do
  read program < /run/balsad.program
  node ${nodeOptions.join(' ')} $program $(cat ${share}/${name}.flags) &
  echo $! > /run/balsad.pid
  wait $!
  while sleep 1 && test -e /run/balsad.stopped; do :; done
done`;
}

/** A node with a kernel of its own, and a second disk for its volumes. */
export class StorageMachine extends UmlMachine {
  readonly #share: string;
  readonly #volumesDisk: string;
  readonly #client: Namespace | undefined;
  readonly #memoryMebibytes: number;

  /** `init` returns the script that runs as process 1. */
  constructor(name: string, options: MachineOptions, image?: Image, init = initScript) {
    super(name, options.wires, image);
    this.hostCpu = Number(this.namespace.address.split('.')[3]) % availableParallelism();
    this.#share = options.share;
    this.#client = options.client;
    this.#memoryMebibytes = options.memoryMebibytes ?? 1500;
    this.#volumesDisk = join(options.share, `${name}.disk`);
    mkdirSync(options.logs, { recursive: true });
    sh(`mkfs.ext4 -q -m 0 ${this.#volumesDisk} ${options.diskGibibytes ?? 4}G`);
    writeFileSync(join(options.share, 'kick-disk-queue.pl'), diskQueueKicker);
    writeFileSync(join(options.share, `${name}.init`), init(this, options));
  }

  /** Sets the flags for balsad's next start. */
  configure(flags: readonly string[]): void {
    writeFileSync(join(this.#share, `${this.name}.flags`), flags.join(' '));
  }

  /** Boots it for the first time, and starts balsad with these flags. */
  async install(flags: readonly string[]): Promise<void> {
    this.configure(flags);
    await this.powerOn();
  }

  override powerOn(): Promise<void> {
    const init = `"/bin/mount -t hostfs -o ro none /mnt; . /mnt${this.#share}/${this.name}.init"`;
    const kernel = [
      'ncpus=1',
      `mem=${this.#memoryMebibytes}M`,
      `ubdb=${this.#volumesDisk}`,
      'rootflags=noinit_itable',
      'console=tty0',
    ];
    return super.powerOn(...kernel, 'init=/bin/sh', '--', '-c', init);
  }

  override async try(script: string, timeoutMs = 300_000): Promise<ScriptResult> {
    const answer = await this.#sendToShell(`(${script}\n) < /dev/null; echo "exit $?"\n`, timeoutMs);
    const [, output = answer, code = -1] = /^(.*)exit (\d+)\n$/s.exec(answer) ?? [];
    return { code: Number(code), output: output.trimEnd() };
  }

  async #sendToShell(input: string, timeoutMs: number): Promise<string> {
    const host = this.namespace.address;
    if (this.#client !== undefined) {
      const command = this.#client.enter(['socat', `-t${timeoutMs / 1000}`, '-', `TCP:${host}:${shellPort}`]);
      const { stdout, stderr } = await runCommand(...command, { input, timeout: timeoutMs });
      return stderr + stdout;
    }
    return text(connect({ host, port: shellPort, signal: AbortSignal.timeout(timeoutMs) }).end(input)).catch(
      errorMessage,
    );
  }

  /** Kills balsad, which stays down until `startDaemon` or the next boot. */
  async killDaemon(): Promise<void> {
    await this.sh(': > /run/balsad.stopped; read pid < /run/balsad.pid; kill -9 $pid || test ! -e /proc/$pid');
  }

  /** `program` is the path of another build's balsad.js, as the machine sees it. */
  async startDaemon(program = `${this.#share}/dist/balsad.js`): Promise<void> {
    await this.sh(`echo ${program} > /run/balsad.program; rm -f /run/balsad.stopped`);
  }

  /** Ends balsad, the pods and the volumes, until `startDaemon` or the next boot. */
  async stopAll(): Promise<void> {
    await this.killDaemon();
    await this.sh(`node ${this.#share}/dist/balsad.js --stop-all`);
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
