import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { debianRoot, installOnHost } from '../../../scripts/lib/debian.ts';
import { sh } from '../commands.ts';
import type { Namespace, Switch } from '../namespace.ts';
import { destroyCgroups, makeCgroups, weighAsHost } from '../own-cgroups.ts';
import { renewNetwork } from '../reboot.ts';
import { eventually } from '../test-node.ts';
import { Machine, NamespaceMachine, type ScriptResult } from './machine.ts';

const packages = ['systemd', 'systemd-sysv', 'dbus', 'libnss-myhostname', 'libnss-systemd', 'curl'];

// systemd-nspawn mounts two things read-only that are this system's own: its cgroup v1 controllers and its network's sysctls.
const init = `for point in $(awk '$3 == "cgroup" { print $2 }' /proc/mounts); do mount -o remount,bind,rw "$point"; done
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,rw /proc/sys/net
exec /lib/systemd/systemd`;

/** EXT4_IOC_SHUTDOWN with NOLOGFLUSH: nothing more reaches the disk, so the page cache is lost. */
const stopDisk = `open my $root, '<', $ARGV[0] or die $!; ioctl $root, 0x8004587d, my $flags = pack 'L', 2 or die $!`;

/** Downloads what a host needs, and returns its cached root. */
export function prepareSystemdHost(suite: string, morePackages: readonly string[]): string {
  installOnHost(['systemd-container']);
  return debianRoot(suite, [...packages, ...morePackages]);
}

export interface HostOptions {
  readonly packages?: readonly string[];
  /** The host sees these at their own paths, read-only. */
  readonly directories?: readonly string[];
  /** Gives the host an ext4 of that size, which can fill up, and which loses unsynced data in a power cut. */
  readonly diskGibibytes?: number;
}

interface Boot {
  readonly nspawn: ChildProcess;
  readonly ended: Promise<unknown>;
  readonly cgroups: readonly string[];
}

/** A minimal Debian that systemd boots, with its own processes, network and cgroups. It has the kernel and clock of this machine. */
export class SystemdHost extends Machine {
  readonly namespace: Namespace;
  /** Its root directory, as a path of this machine. It is empty if the host has a disk. */
  readonly root: string;
  /** Of its systemd. */
  pid = 0;
  readonly #directory = mkdtempSync(join(tmpdir(), 'balsa-systemd-'));
  readonly #disk: string | undefined;
  readonly #command: readonly string[];
  #boot: Boot | undefined;

  /** The host is off. It will see `shared` at /mnt, read-only. */
  constructor(suite: string, name: string, wires: Switch, shared: string, options: HostOptions = {}) {
    super(name);
    this.root = join(this.#directory, 'root');
    // A copy: containers' overlays cannot lie on an overlay.
    execFileSync('cp', ['-a', prepareSystemdHost(suite, options.packages ?? []), this.root]);
    writeFileSync(join(this.root, 'etc/hostname'), `${name}\n`);
    writeFileSync(join(this.root, 'etc/machine-id'), '');
    writeFileSync(join(this.root, 'etc/hosts'), '127.0.0.1 localhost\n');
    writeFileSync(join(this.root, 'etc/resolv.conf'), 'nameserver 127.0.0.1\n');
    for (const unit of [
      'systemd-binfmt.service',
      'console-getty.service',
      'apt-daily.timer',
      'apt-daily-upgrade.timer',
    ])
      symlinkSync('/dev/null', join(this.root, 'etc/systemd/system', unit));

    if (options.diskGibibytes !== undefined) {
      this.#disk = join(this.#directory, 'disk');
      sh(`mkfs.ext4 -q -d root disk ${options.diskGibibytes}G; rm -r root; mkdir root`, this.#directory);
    }

    this.namespace = wires.plug(basename(this.#directory));
    this.#command = [
      'systemd-nspawn',
      '--quiet',
      `--directory=${this.root}`,
      `--machine=${this.namespace.name}`,
      `--hostname=${name}`,
      `--network-namespace-path=/run/netns/${this.namespace.name}`,
      `--bind-ro=${shared}:/mnt`,
      ...(options.directories ?? []).map((path) => `--bind-ro=${path}`),
      '--register=no',
      '--keep-unit',
      '--capability=all',
      '--resolv-conf=off',
      '--link-journal=no',
      '--console=pipe',
    ];
  }

  get address(): string {
    return this.namespace.address;
  }

  get #inside(): NamespaceMachine {
    if (this.#boot === undefined) throw new Error(`${this.name} is off`);
    return new NamespaceMachine(this.name, this.pid, ['mount', 'uts', 'ipc', 'net', 'pid', 'cgroup']);
  }

  /** Returns the command line that runs `command` in it, with a login's environment. */
  enter(...command: string[]): string[] {
    return this.#inside.enter(...command);
  }

  async try(script: string, timeoutMs?: number): Promise<ScriptResult> {
    if (this.#boot === undefined) return { code: -1, output: `${this.name} is off` };
    return this.#inside.try(script, timeoutMs);
  }

  /** Resolves when systemd has started. Its services may still be starting. */
  async powerOn(): Promise<void> {
    const cgroups = makeCgroups(this.namespace.name);
    weighAsHost(cgroups);
    const script = [
      ...cgroups.map((path) => `echo $$ > ${path}/cgroup.procs`),
      // Only this boot's mount namespace has the disk, so the disk is free again when the boot's processes are gone.
      ...(this.#disk === undefined ? [] : [`mount -o loop,noinit_itable ${this.#disk} ${this.root}`]),
      'exec "$@"',
    ].join('\n');
    const nspawn = spawn('unshare', ['--mount', 'sh', '-ec', script, 'sh', ...this.#command, 'sh', '-ec', init], {
      env: { ...process.env, SYSTEMD_SECCOMP: '0' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    this.#boot = { nspawn, ended: once(nspawn, 'exit'), cgroups };

    const isSystemd = (pid: string): boolean => pid !== '' && readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n';
    const children = (): string[] => readFileSync(`/proc/${nspawn.pid}/task/${nspawn.pid}/children`, 'utf8').split(' ');
    this.pid = Number(await eventually(`${this.name} starts systemd`, () => children().find(isSystemd)));
    await eventually(`${this.name} has booted`, () => this.sh('systemctl is-active basic.target'), 180_000);
  }

  /** Kills every process at once. No peer hears of it. */
  async cutPower(): Promise<void> {
    if (this.#boot === undefined) return;
    this.namespace.connect(false);
    if (this.#boot.nspawn.exitCode === null && this.pid !== 0) {
      if (this.#disk !== undefined) execFileSync('perl', ['-e', stopDisk, `/proc/${this.pid}/root`]);
      process.kill(this.pid, 'SIGKILL');
    }
    this.#boot.nspawn.kill('SIGKILL');
    await this.#awaitPowerOff();
    this.namespace.connect(true);
  }

  /** Shuts it down in order, and boots it with an empty network. */
  async reboot(): Promise<void> {
    await this.try('systemctl reboot');
    await this.#awaitPowerOff();
    await this.powerOn();
  }

  async #awaitPowerOff(): Promise<void> {
    const { ended, cgroups } = this.#boot!;
    await ended;
    this.#boot = undefined;
    this.pid = 0;
    await destroyCgroups(cgroups);
    renewNetwork(this.namespace);
    if (this.#disk !== undefined)
      await eventually(`the disk of ${this.name} is free`, () => sh(`losetup --associated ${this.#disk}`) === '');
  }

  async destroy(): Promise<void> {
    await this.cutPower();
    this.namespace.destroy();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Returns a new host that has finished its first boot. */
export async function bootSystemdHost(...given: ConstructorParameters<typeof SystemdHost>): Promise<SystemdHost> {
  const host = new SystemdHost(...given);
  try {
    await host.powerOn();
    await eventually(`${host.name} has booted`, () => host.sh('systemctl is-active multi-user.target'), 180_000);
    return host;
  } catch (error) {
    await host.destroy();
    throw error;
  }
}
