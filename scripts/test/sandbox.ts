import { chmodSync, existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { destroyCgroups, inCgroups, makeCgroups } from '../../test/harness/own-cgroups.ts';

/** Only root can make cgroups. Another user can still run the unit tests, on the host itself. */
export const canIsolate = process.getuid?.() === 0;

const ownNetwork = 'mount -t tmpfs -o mode=755 own /run; ip link set lo up';
/** The host's resolver may be in /run. */
const hostNetwork = 'for path in /run/netns /run/containerd; do mkdir -p $path; mount -t tmpfs own $path; done';

/** A job's own mount, PID, network and cgroup namespaces, and temporary directory. Nothing that the job starts outlives them. */
export class Sandbox {
  /** The name is short, because the path of a socket has at most 107 bytes. */
  readonly directory = mkdtempSync(join(tmpdir(), 'b-'));
  readonly #cgroups = canIsolate ? makeCgroups(`balsa-test-${basename(this.directory)}`) : [];

  constructor() {
    // Some tests run programs as another user.
    chmodSync(this.directory, 0o1777);
  }

  /** Returns the command line that runs `command` inside. With `isOnline`, it keeps the host's network. */
  enter(command: readonly string[], isOnline: boolean): readonly string[] {
    if (!canIsolate) return command;

    const unshare = ['unshare', '--pid', '--kill-child', '--mount-proc', ...(isOnline ? [] : ['--net'])];
    // The shell stays as process 1, to reap orphans.
    const init = `${isOnline ? hostNetwork : ownNetwork}; "$@"; exit`;
    const endsWithRunner = ['setpriv', '--pdeathsig=KILL'];
    return inCgroups(this.#cgroups, [...endsWithRunner, ...unshare, 'sh', '-ec', init, 'sh', ...command]);
  }

  /** When the cores are short, the job gets as much of them as this many threads. */
  setWeight(threads: number): void {
    for (const path of this.#files('cpu.shares')) writeFileSync(path, String(threads * 1024));
    for (const path of this.#files('cpu.weight')) writeFileSync(path, String(threads * 100));
  }

  get cpuSeconds(): number {
    return this.#read('cpuacct.usage', /(\d+)/) / 1e9 || this.#read('cpu.stat', /usage_usec (\d+)/) / 1e6;
  }

  /** For how long the job could have run, but had no core. */
  get stalledSeconds(): number {
    return this.#read('cpu.pressure', /^full .*total=(\d+)/m) / 1e6;
  }

  async destroy(): Promise<void> {
    await destroyCgroups(this.#cgroups);
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  #files(name: string): string[] {
    return this.#cgroups.map((cgroup) => join(cgroup, name)).filter((path) => existsSync(path));
  }

  #read(name: string, pattern: RegExp): number {
    const texts = this.#files(name).map((path) => readFileSync(path, 'utf8'));
    return Number(pattern.exec(texts.join(''))?.[1] ?? 0);
  }
}
