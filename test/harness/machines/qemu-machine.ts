import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '../commands.ts';
import { freePorts } from '../free-ports.ts';
import { Machine, type ScriptResult } from './machine.ts';
import type { Image } from './qemu-image.ts';

/** `no_timer_check`: a busy host makes a timer come late, which the kernel would take for a broken one, and panic. */
const kernelOptions = [
  'root=/dev/vda',
  'ro',
  'console=ttyS0',
  'net.ifnames=0',
  'mitigations=off',
  'no_timer_check',
  'panic=1',
];

/** What has nothing to do with a node, or is a package's own service beside balsad's, and costs an emulated machine minutes. */
const withoutUnits = [
  ...['apparmor.service', 'apt-daily.timer', 'apt-daily-upgrade.timer', 'dpkg-db-backup.timer', 'e2scrub_all.timer'],
  ...['e2scrub_reap.service', 'systemd-update-utmp.service', 'containerd.service', 'haproxy.service'],
  ...['nfs-server.service', 'nfs-client.target', 'rpcbind.service', 'rpcbind.socket'],
].map((unit) => `systemd.mask=${unit}`);

/**
 * A Debian that has really booted, in an emulated machine: about 20 times slower than this one, but it needs no virtualisation.
 * Its first network card leads to this host alone, its second to the machines started with the same `link`.
 */
export class QemuMachine extends Machine {
  readonly sshPort: number;
  /** Here, for the API server's port there. */
  readonly apiPort: number;
  readonly #image: Image;
  readonly #directory: string;
  readonly #link: string;
  readonly #disk: string;
  #qemu: ChildProcess;

  private constructor(
    name: string,
    image: Image,
    directory: string,
    ports: readonly [number, number],
    link: string,
    moreKernelOptions: readonly string[],
  ) {
    super(name);
    [this.sshPort, this.apiPort] = ports;
    this.#image = image;
    this.#directory = directory;
    this.#link = link;
    this.#disk = join(directory, `${name}.disk`);
    execFileSync('cp', ['--sparse=always', image.disk, this.#disk]);
    this.#qemu = this.#powerOn(moreKernelOptions);
  }

  #powerOn(moreKernelOptions: readonly string[]): ChildProcess {
    const [name, image, directory, link] = [this.name, this.#image, this.#directory, this.#link];
    const forwards = `hostfwd=tcp:127.0.0.1:${this.sshPort}-:22,hostfwd=tcp:127.0.0.1:${this.apiPort}-:6443`;
    const cable = link.includes(':')
      ? `socket,mcast=${link},localaddr=127.0.0.1`
      : `tap,ifname=${link},script=no,downscript=no`;
    const number = Number(/\d+$/.exec(name)?.[0] ?? 0);
    return spawn(
      'nice',
      [
        ...['-n', '12', 'qemu-system-x86_64', '-accel', 'tcg,thread=multi', '-smp', '2', '-m', '2048'],
        // Newer ones have instructions that are slower than none when they are emulated.
        ...['-cpu', 'Westmere'],
        ...['-display', 'none', '-serial', `file:${this.console}`],
        ...['-monitor', `unix:${join(directory, `${name}.monitor`)},server,nowait`],
        ...['-kernel', image.kernel, '-initrd', image.initramfs],
        ...['-append', [...kernelOptions, ...withoutUnits, ...moreKernelOptions].join(' ')],
        // The host's cache outlives QEMU, so a flush of the host's disk would change nothing that the machine can see.
        ...['-drive', `file=${this.#disk},format=raw,if=virtio,cache=unsafe`],
        ...['-netdev', `user,id=host,restrict=on,${forwards}`, '-device', 'virtio-net-pci,netdev=host'],
        ...['-netdev', `${cable},id=link`],
        ...['-device', `virtio-net-pci,netdev=link,mac=52:54:00:00:38:${number.toString(16).padStart(2, '0')}`],
        ...['-device', 'virtio-rng-pci'],
      ],
      { stdio: ['ignore', 'inherit', 'inherit'] },
    );
  }

  /** `link`: a multicast address and port of the loopback interface that stands for a cable, or the name for a new tap device. */
  static async start(
    name: string,
    image: Image,
    directory: string,
    link: string,
    moreKernelOptions: readonly string[] = [],
  ): Promise<QemuMachine> {
    mkdirSync(directory, { recursive: true });
    return new QemuMachine(name, image, directory, (await freePorts(2)) as [number, number], link, moreKernelOptions);
  }

  get console(): string {
    return join(this.#directory, `${this.name}.console`);
  }

  /** Runs a script of the shell as root there. Resolves with what it said whatever it ended with; 255: no connection. */
  try(script: string, timeoutMs = 600_000): Promise<ScriptResult> {
    return this.#ssh(['sudo', 'sh', '-s'], script, timeoutMs);
  }

  /** Writes a file there. */
  async upload(content: Buffer, path: string): Promise<void> {
    const { code, output } = await this.#ssh([`cat > ${path}`], content, 1_200_000);
    if (code !== 0) throw new Error(`${this.name}: cannot write ${path}: ${output}`);
  }

  async #ssh(command: readonly string[], input: string | Buffer, timeout: number): Promise<ScriptResult> {
    const options = [
      ...['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'LogLevel=ERROR', 'ConnectTimeout=60'],
      ...['ControlMaster=auto', 'ControlPersist=600', `ControlPath=${join(this.#directory, `${this.name}.ssh`)}`],
      ...['ServerAliveInterval=15', 'ServerAliveCountMax=8'],
    ].flatMap((option) => ['-o', option]);
    const target = ['-p', String(this.sshPort), '-i', this.#image.privateKey, 'vagrant@127.0.0.1'];
    const { code, stdout, stderr } = await runCommand('ssh', [...options, ...target, ...command], { input, timeout });
    return { code: code === -1 ? 255 : code, output: `${stdout}${stderr}`.trimEnd() };
  }

  /** Resolves when it answers, with its boot id; `after`: one that is over. */
  async booted(after?: string, timeoutMs = 1_200_000): Promise<string> {
    for (const end = Date.now() + timeoutMs; Date.now() < end; await sleep(2000)) {
      if (this.#qemu.exitCode !== null) throw new Error(`${this.name} has ended:\n${this.#lastWords()}`);
      const { code, output } = await this.try('cat /proc/sys/kernel/random/boot_id', 120_000);
      if (code === 0 && output !== after) return output;
    }
    throw new Error(`${this.name} does not answer:\n${this.#lastWords()}`);
  }

  #lastWords(): string {
    return readFileSync(this.console, 'utf8').split('\n').slice(-40).join('\n');
  }

  /** Cuts the power, and boots the same disk again. */
  async powerCycle(moreKernelOptions: readonly string[] = []): Promise<void> {
    this.destroy();
    await once(this.#qemu, 'exit');
    this.#qemu = this.#powerOn(moreKernelOptions);
    await this.booted();
  }

  /** Pulls the plug. */
  destroy(): void {
    this.#qemu.kill('SIGKILL');
  }
}
