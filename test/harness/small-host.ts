import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCgroup2 } from '../../daemon/kubelet/runtime/containerd/config.ts';
import { unlessGone } from './files.ts';
import { destroyCgroups, inCgroups, makeCgroups } from './own-cgroups.ts';

const names = hasCgroup2()
  ? {
      root: '/sys/fs/cgroup',
      limit: 'memory.max',
      swap: 'memory.swap.max',
      usage: 'memory.current',
      events: 'memory.events',
      total: '',
    }
  : {
      root: '/sys/fs/cgroup/memory',
      limit: 'memory.limit_in_bytes',
      swap: 'memory.swappiness',
      usage: 'memory.usage_in_bytes',
      events: 'memory.oom_control',
      total: 'total_',
    };

const read = (...path: string[]): string => unlessGone(() => readFileSync(join(...path), 'utf8')) ?? '';
const field = (text: string, name: string): number => Number(new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(text)?.[1]);

function cgroupTree(path: string): string[] {
  const entries = unlessGone(() => readdirSync(path, { withFileTypes: true })) ?? [];
  return [path, ...entries.filter((entry) => entry.isDirectory()).flatMap(({ name }) => cgroupTree(join(path, name)))];
}

/**
 * A host with little memory and no swap: a cgroup tree with a limit, and a /proc/meminfo that follows it, so that Node.js sizes
 * its heap and the kubelet evicts as they would there. Create it before its node, which is then removed first.
 */
export class SmallHost {
  readonly #name = `balsa-small-${process.pid}`;
  readonly #cgroups = makeCgroups(this.#name);
  readonly #cgroup = join(names.root, this.#name);
  readonly #directory = mkdtempSync(join(tmpdir(), 'balsa-small-'));
  readonly #meminfo = join(this.#directory, 'meminfo');
  readonly #limitKiB: number;
  /** By cgroup. In v1, a container's count goes with its cgroup. */
  readonly #oomKills = new Map<string, number>();

  constructor(t: { teardown(handler: () => Promise<void>): void }, limitMiB: number) {
    this.#limitKiB = limitMiB * 1024;
    const timer = setInterval(() => this.#poll(), 250).unref();
    t.teardown(async () => {
      clearInterval(timer);
      rmSync(this.#directory, { recursive: true });
      await destroyCgroups(this.#cgroups);
    });
    writeFileSync(join(this.#cgroup, names.limit), `${limitMiB}M`);
    if (existsSync(join(this.#cgroup, names.swap))) writeFileSync(join(this.#cgroup, names.swap), '0');
    writeFileSync(this.#meminfo, '');
    this.#poll();
  }

  /** Returns the command line that runs `command` on this host. */
  enter(command: readonly string[]): string[] {
    return inCgroups(this.#cgroups, [
      'sh',
      '-ec',
      'mount --bind "$0" /proc/meminfo; exec "$@"',
      this.#meminfo,
      ...command,
    ]);
  }

  /** Returns the command lines of the processes that the limit holds, and of those that it does not. */
  commandsOf(pids: readonly number[]): Record<'inside' | 'outside', string[]> {
    const commands = { inside: [] as string[], outside: [] as string[] };
    const membership = new RegExp(`:${hasCgroup2() ? '' : 'memory'}:/${this.#name}(/|$)`, 'm');
    for (const pid of pids) {
      const isInside = membership.test(read(`/proc/${pid}/cgroup`));
      const command = read(`/proc/${pid}/cmdline`).replaceAll('\0', ' ');
      if (command !== '') commands[isInside ? 'inside' : 'outside'].push(command);
    }
    return commands;
  }

  /** Includes the mapped pages of each program once. The limit misses those that another cgroup has read first. */
  workingSetMiB(): number {
    const codeKiB = new Map<string | undefined, number>();
    for (const pid of cgroupTree(this.#cgroup).flatMap((path) => read(path, 'cgroup.procs').match(/\d+/g) ?? [])) {
      const status = read(`/proc/${pid}/status`);
      const [program] = status.split('\n');
      codeKiB.set(program, Math.max(codeKiB.get(program) ?? 0, field(status, 'RssFile:') || 0));
    }
    return Math.ceil([...codeKiB.values()].reduce((sum, kib) => sum + kib, this.#usage().heldKiB) / 1024);
  }

  oomKills(): number {
    this.#poll();
    return Math.max(...this.#oomKills.values());
  }

  #usage(): { heldKiB: number; cachedKiB: number } {
    const stat = read(this.#cgroup, 'memory.stat');
    const cachedKiB = (field(stat, `${names.total}active_file`) + field(stat, `${names.total}inactive_file`)) / 1024;
    return { heldKiB: Number(read(this.#cgroup, names.usage)) / 1024 - cachedKiB, cachedKiB };
  }

  #poll(): void {
    for (const path of cgroupTree(this.#cgroup)) {
      const events = read(path, names.events);
      if (events !== '') this.#oomKills.set(path, field(events, 'oom_kill'));
    }
    const { heldKiB, cachedKiB } = this.#usage();
    const available = this.#limitKiB - heldKiB;
    const rows = {
      MemTotal: this.#limitKiB,
      MemFree: available - cachedKiB,
      MemAvailable: available,
      'Inactive(file)': cachedKiB,
      AnonPages: heldKiB,
      SwapTotal: 0,
      SwapFree: 0,
    };
    const lines = Object.entries(rows).map(([name, kib]) => `${name}: ${String(Math.max(0, kib)).padStart(10)} kB\n`);
    // In place and always of one length: a reader never finds the file empty.
    writeFileSync(this.#meminfo, lines.join(''), { flag: 'r+' });
  }
}
