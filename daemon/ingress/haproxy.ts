import { type ChildProcess, execFile, spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { backoffMs } from '../lib/backoff.ts';
import type { Logger } from '../lib/logger.ts';
import { commandLineOf, killProcesses, signalProcess, waitForExit } from '../lib/processes.ts';
import { assignSlots, type HaproxySettings, renderHaproxy, type Slots, slotsFor } from './haproxy-config.ts';
import type { Endpoint, Routing } from './routing.ts';
import { isRefusal, runtimeCommand } from './stats-socket.ts';

const run = promisify(execFile);

export interface HaproxyOptions {
  /** Configurations and certificates are written to `ingress` in it. */
  readonly dataDir: string;
  /** The stats socket, the pid and the log are in `ingress` in it. */
  readonly runDir: string;
  readonly httpPort: number;
  readonly httpsPort: number;
  readonly metricsPort: number;
  /** PEM of certificate and key for clients that ask for no name we know. */
  readonly defaultCertificate: string;
  /** The process ended by itself: `apply` is due again, in so many milliseconds. */
  readonly onLost: (delayMs: number) => void;
  readonly binary?: string;
  readonly logger: Logger;
}

type Assigned = ReadonlyMap<string, readonly (Endpoint | undefined)[]>;

const restartBackoff = { initialMs: 500, maxMs: 30_000 };
const readyTimeoutMs = 15_000;
const stopTimeoutMs = 2000;
/** Who lived this long did not fail at once. */
const soundAfterMs = 10_000;

/** The HAProxy of this node. It follows the routing that it is given, and goes on with the last one when balsad stops. */
export class Haproxy {
  readonly #options: HaproxyOptions;
  readonly #directory: string;
  readonly #socket: string;
  readonly #pidFile: string;
  readonly #logFile: string;
  #child: ChildProcess | undefined;
  #structure = '';
  #slots: Slots = new Map();
  #assigned: Assigned = new Map();
  #generation = 0;
  #failures = 0;
  #warnedMissing = false;

  constructor(options: HaproxyOptions) {
    this.#options = options;
    this.#directory = ingressDirectory(options.dataDir);
    this.#socket = join(ingressDirectory(options.runDir), 'haproxy.sock');
    this.#pidFile = join(ingressDirectory(options.runDir), 'haproxy.pid');
    this.#logFile = join(ingressDirectory(options.runDir), 'haproxy.log');
  }

  get running(): boolean {
    return this.#child !== undefined;
  }

  /**
   * Makes HAProxy serve `routing`: endpoints over its stats socket, all else by a configuration that it has checked and takes
   * over without a lost connection. A configuration that it refuses leaves the one before in force, and rejects.
   */
  async apply(routing: Routing): Promise<void> {
    this.#takeLog();
    const slots = slotsFor(routing, this.#slots);
    const assigned = new Map<string, readonly (Endpoint | undefined)[]>();
    const commands: string[] = [];
    for (const [backend, endpoints] of routing.backends) {
      const slot = assignSlots(backend, slots.get(backend) ?? 0, endpoints, this.#assigned.get(backend) ?? []);
      assigned.set(backend, slot.assigned);
      commands.push(...slot.commands);
    }
    const structure = JSON.stringify([...this.#render(routing, slots, new Map(), '/')]);
    const reload = !this.running || structure !== this.#structure || !(await this.#command(commands));
    if (reload && !(await this.#reload(routing, slots, assigned))) return;
    this.#structure = structure;
    this.#slots = slots;
    this.#assigned = assigned;
  }

  /** Leaves HAProxy running, for the next start to take over. */
  release(): void {
    this.#child = undefined;
  }

  async stop(): Promise<void> {
    this.release();
    await stopHaproxy(this.#options.dataDir, this.#options.runDir);
  }

  /** Returns the end of what HAProxy has written since the last call. A file, because a pipe would block it while balsad is frozen. */
  #takeLog(): string {
    if (!existsSync(this.#logFile)) return '';
    const text = readFileSync(this.#logFile, 'utf8').trim().slice(-2000);
    if (text === '') return '';
    truncateSync(this.#logFile);
    this.#options.logger.debug({ haproxy: text });
    return text;
  }

  /** False: it takes a reload. */
  async #command(commands: readonly string[]): Promise<boolean> {
    // A line of the runtime API holds 16 kB.
    for (let at = 0; at < commands.length; at += 64) {
      try {
        const answer = await runtimeCommand(this.#socket, commands.slice(at, at + 64));
        if (!isRefusal(answer)) continue;
        this.#options.logger.warn({ answer }, 'HAProxy refused a change of endpoints: reloading');
      } catch (error) {
        this.#options.logger.warn({ err: error }, 'HAProxy does not answer: reloading');
      }
      return false;
    }
    if (commands.length > 0) this.#options.logger.debug({ changes: commands.length }, 'endpoints changed');
    return true;
  }

  #render(routing: Routing, slots: Slots, assigned: Assigned, directory: string): ReadonlyMap<string, string> {
    const { httpPort, httpsPort, metricsPort, defaultCertificate } = this.#options;
    const user = /^haproxy:/m.test(readFileSync('/etc/passwd', 'utf8')) ? { user: 'haproxy' } : {};
    const ipv6 = existsSync('/proc/net/if_inet6');
    const settings: HaproxySettings = {
      directory,
      socket: this.#socket,
      httpPort,
      httpsPort,
      metricsPort,
      ipv6,
      ...user,
    };
    return renderHaproxy(routing, slots, assigned, settings, defaultCertificate);
  }

  /** False: there is no HAProxy on this host. */
  async #reload(routing: Routing, slots: Slots, assigned: Assigned): Promise<boolean> {
    const { logger } = this.#options;
    const base = this.#directory;
    mkdirSync(base, { recursive: true, mode: 0o700 });
    mkdirSync(dirname(this.#socket), { recursive: true, mode: 0o700 });
    let name = '';
    do name = `config-${++this.#generation}`;
    while (existsSync(join(base, name)));
    const directory = join(base, name);
    mkdirSync(directory, { mode: 0o700 });
    try {
      for (const [file, text] of this.#render(routing, slots, assigned, directory))
        writeFileSync(join(directory, file), text, { mode: 0o600 });
    } catch (error) {
      // On a full disk every retry would leave another directory behind.
      rmSync(directory, { recursive: true, force: true });
      throw error;
    }
    const config = join(directory, 'haproxy.cfg');
    const binary = this.#options.binary ?? 'haproxy';
    try {
      await run(binary, ['-c', '-f', config], { timeout: 60_000 });
    } catch (error) {
      const failure = error as NodeJS.ErrnoException & { stderr?: string };
      rmSync(directory, { recursive: true, force: true });
      if (failure.code !== 'ENOENT')
        throw new Error(`HAProxy refuses the configuration: ${failure.stderr ?? failure.message}`);
      if (!this.#warnedMissing) logger.warn('there are Ingresses, but haproxy is not installed: they are not served');
      this.#warnedMissing = true;
      return false;
    }
    await this.#launch(binary, config);
    for (const other of readdirSync(base))
      if (other.startsWith('config-') && other !== name) rmSync(join(base, other), { recursive: true, force: true });
    logger.info(
      { pid: this.#child?.pid, hosts: routing.hosts.size, backends: slots.size },
      'HAProxy serves a new configuration',
    );
    return true;
  }

  async #launch(binary: string, config: string): Promise<void> {
    const { logger } = this.#options;
    const before = this.#child?.pid ?? runningPid(this.#options.dataDir, this.#options.runDir);
    const args = ['-db', '-f', config];
    // The new process takes the listening sockets over from the old one, which then finishes what it has.
    if (before !== undefined) args.push('-x', this.#socket, '-sf', String(before));
    const log = openSync(this.#logFile, 'a');
    const child = spawn(binary, args, { detached: true, stdio: ['ignore', log, log] });
    closeSync(log);
    child.unref();
    // At once: it serves before it is seen to, and a daemon that is killed meanwhile must leave word of it for the next.
    this.#notePid(child.pid);
    let spawnError = '';
    let ended = false;
    const started = Date.now();
    child.once('error', (error) => {
      ended = true;
      spawnError = error.message;
    });
    child.once('exit', (code, signal) => {
      ended = true;
      if (this.#child !== child) return;
      this.#child = undefined;
      if (Date.now() - started > soundAfterMs) this.#failures = 0;
      const delay = backoffMs(this.#failures++, restartBackoff);
      logger.warn({ code, signal, said: this.#takeLog(), delay }, 'HAProxy exited: restarting it');
      this.#options.onLost(delay);
    });
    for (let waited = 0; waited < readyTimeoutMs && !ended; waited += 20) {
      const info = await runtimeCommand(this.#socket, ['show info']).catch(() => '');
      if (new RegExp(`^Pid: ${child.pid}$`, 'm').test(info)) {
        this.#child = child;
        return;
      }
      await sleep(20);
    }
    child.kill('SIGTERM');
    this.#notePid(before);
    throw new Error(`HAProxy did not start: ${this.#takeLog() || spawnError || 'no answer on its stats socket'}`);
  }

  #notePid(pid: number | undefined): void {
    if (pid === undefined) {
      rmSync(this.#pidFile, { force: true });
      return;
    }
    const draft = `${this.#pidFile}.new`;
    writeFileSync(draft, `${pid}\n`);
    renameSync(draft, this.#pidFile);
  }
}

/** The pid of the HAProxy that serves, whichever balsad started it. */
function runningPid(dataDir: string, runDir: string): number | undefined {
  const pidFile = join(ingressDirectory(runDir), 'haproxy.pid');
  const pid = existsSync(pidFile) ? Number(readFileSync(pidFile, 'utf8')) : 0;
  return pid > 0 && commandLineOf(pid).some((word) => word.startsWith(ingressDirectory(dataDir))) ? pid : undefined;
}

const ingressDirectory = (parent: string): string => join(parent, 'ingress');

/** Ends this node's HAProxy, if it has one: no new connections, and those in flight get two seconds. */
export async function stopHaproxy(dataDir: string, runDir: string): Promise<void> {
  const pid = runningPid(dataDir, runDir);
  if (pid === undefined) return;
  signalProcess(pid, 'SIGUSR1');
  if (!(await waitForExit([pid], stopTimeoutMs))) await killProcesses([pid]);
  rmSync(join(ingressDirectory(runDir), 'haproxy.pid'), { force: true });
}
