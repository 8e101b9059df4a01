import type { ChildProcess } from 'node:child_process';
import type { Duplex } from 'node:stream';
import type {
  AdmissionAnswer,
  AdmissionHookName,
  AdmissionQuestion,
  SchedulingAnswer,
} from '../apimachinery/balsa/plugin-hooks.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { every } from '../lib/periodic.ts';
import { guardListeners } from '../lib/uncaught-errors.ts';
import { type ClientSource, serveApiCalls } from './api-calls.ts';
import { CallTimeoutError, Channel } from './channel.ts';
import { type Fault, locate, PluginError, withCause } from './fault.ts';
import {
  type Heartbeat,
  type HostMethods,
  heartbeatMs,
  type Manifest,
  type ProcessMethods,
  type ProcessSettings,
  type Program,
} from './protocol.ts';
import { exposeToOomKiller, spawnPluginProcess, usedMemoryMiB } from './spawn.ts';

export interface PluginProcessOptions {
  readonly settings: ProcessSettings;
  readonly memoryLimitMiB: number;
  readonly loadTimeoutMs: number;
  readonly clientFor: ClientSource;
  /** Told of errors that the process survives. */
  readonly onFault: (fault: Fault) => void;
  /** An admission or scheduler call has ended; without a fault, in success. */
  readonly onCalled: (hook: string, fault?: Fault) => void;
  /** An admission or scheduler hook has thrown. */
  readonly onHookThrew: () => void;
  readonly logger: Logger;
}

/** Time is counted in ticks, so a stall of balsad is not blamed on the plug-in. */
const tickMs = 250;
/** For Node's start and the stripping of types, in which none of the plug-in's code runs. */
const compileTimeoutMs = 60_000;
/** How long a process has to print its stack before it is killed. */
const killTimeoutMs = 3000;
const maxMessageLength = 16 << 20;
const maxBacklogLength = 64 << 20;
const maxLinesPerTick = 50;
const maxLineLength = 4096;

/** One process of a plug-in, held to its limits on time and memory. */
export class PluginProcess {
  /** Resolves with the cause once the process has ended. */
  readonly ended: Promise<Fault>;
  /** The stamps of the files that `compile` has looked at, by path. */
  readonly stamps = new Map<string, string>();
  readonly memoryLimitMiB: number;
  readonly #options: PluginProcessOptions;
  readonly #child: ChildProcess;
  readonly #socket: Duplex | undefined;
  readonly #channel: Channel<ProcessMethods, HostMethods>;
  readonly #ending = new AbortController();
  #program: Program | undefined;
  #manifest: Manifest | undefined;
  #sentNodes = new Map<string, Node>();
  #silentMs = 0;
  #loggedLines = 0;
  #stderr = '';
  #heartbeat: Heartbeat = { allocator: '' };
  /** The `file:line` of the hook called last: where a fault is that has no stack. */
  #lastHook = '';
  #cause: Fault | undefined;
  #isRetired = false;

  constructor(options: PluginProcessOptions) {
    this.#options = options;
    this.memoryLimitMiB = options.memoryLimitMiB;
    const child = spawnPluginProcess(options.settings, options.memoryLimitMiB);
    this.#child = child;
    // Without descriptors or processes to spare, there is no child, and an error event follows.
    child.on('error', (error) => this.#end({ message: `cannot start its process: ${error.message}`, location: '' }));
    this.#socket = (child.stdio?.[3] ?? undefined) as Duplex | undefined;
    if (this.#socket === undefined) throw new Error('cannot start its process: too many open files or processes');
    for (const emitter of [child, ...child.stdio]) if (emitter) guardListeners(options.logger, emitter);
    const methods: HostMethods = {
      ...serveApiCalls(
        options.clientFor,
        () => this.#channel,
        this.#ending.signal,
        (message) => options.onFault({ message, location: `${options.settings.name}.ts` }),
      ),
      alive: (heartbeat) => {
        this.#silentMs = 0;
        this.#heartbeat = heartbeat;
      },
      reading: ({ path, stamp }) => void this.stamps.set(path, stamp),
      failed: options.onFault,
      fatal: (fault) => this.#end(fault),
    };
    this.#channel = new Channel(this.#socket, methods, {
      maxLength: maxMessageLength,
      onError: (error) => {
        this.#socket?.destroy();
        this.#end({ message: `sent what balsad cannot read: ${errorMessage(error)}`, location: '' }, 'SIGKILL');
      },
    });
    this.#socket.setEncoding('utf8').on('data', (text: string) => this.#channel.receive(text));
    this.#followOutput();
    const timer = every(tickMs, { logger: this.#options.logger }, () => this.#tick());
    child.once('spawn', () => {
      try {
        exposeToOomKiller(child.pid!);
      } catch (err) {
        options.logger.debug({ err }, 'cannot set the OOM score of the plugin');
      }
    });
    // A child of the plug-in that has left the process group may hold the pipes open.
    child.once('exit', () => {
      setTimeout(() => {
        for (const stream of child.stdio) stream?.destroy();
      }, killTimeoutMs).unref();
    });
    this.ended = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        void timer.stop();
        this.#ending.abort();
        const fault = this.#causeOfEnd(signal ?? `code ${code}`);
        this.#channel.close(new PluginError(fault));
        resolve(fault);
      });
    });
  }

  get memoryMiB(): number {
    return Math.round(usedMemoryMiB(this.#child.pid ?? 0) ?? 0);
  }

  get lastingFault(): Fault | undefined {
    return this.#heartbeat.lastingFault;
  }

  compile(path: string): Promise<Program> {
    return this.#loading(this.#channel.call('compile', path, compileTimeoutMs), compileTimeoutMs);
  }

  /** Runs the top-level code of a plug-in, and returns what it declares. */
  async run(program: Program): Promise<Manifest> {
    const { loadTimeoutMs } = this.#options;
    this.#program = program;
    await this.#loading(this.#channel.call('ping', null, compileTimeoutMs), compileTimeoutMs);
    this.#manifest = await this.#loading(this.#channel.call('run', program, loadTimeoutMs), loadTimeoutMs);
    this.#silentMs = 0;
    return this.#manifest;
  }

  admit(hook: AdmissionHookName, question: AdmissionQuestion): Promise<AdmissionAnswer> {
    const { hooks, timeoutSeconds } = this.#manifest!;
    return this.#asking(hook, hooks[hook] ?? '', this.#channel.call(hook, question, timeoutSeconds * 1000));
  }

  schedule(pod: Pod, all: readonly Node[]): Promise<SchedulingAnswer> {
    const { hooks, timeoutSeconds } = this.#manifest!;
    const nodes = all.map((node) => {
      const name = node.metadata.name!;
      return this.#sentNodes.get(name) === node ? name : node;
    });
    if (nodes.length !== this.#sentNodes.size || nodes.some((node) => typeof node !== 'string'))
      this.#sentNodes = new Map(all.map((node) => [node.metadata.name!, node]));
    const answer = this.#channel.call('schedule', { pod, nodes }, timeoutSeconds * 1000);
    return this.#asking('schedule', hooks.filter ?? hooks.score ?? '', answer);
  }

  /** Starts the controller for a term, or stops it. */
  lead(term: number | undefined): void {
    if (term !== undefined) this.#lastHook = this.#manifest?.hooks.reconcile ?? '';
    this.#channel.notify('lead', term ?? null);
  }

  /** Ends the process when it has answered the calls in flight. */
  retire(): void {
    this.#isRetired = true;
    this.lead(undefined);
  }

  async stop(): Promise<void> {
    this.#end({ message: 'it was stopped', location: '' }, 'SIGKILL');
    await this.ended;
  }

  async #loading<T>(answer: Promise<T>, timeoutMs: number): Promise<T> {
    try {
      return await answer;
    } catch (error) {
      if (!(error instanceof CallTimeoutError)) throw error;
      this.#end({ message: `did not load within ${timeoutMs / 1000} s`, location: '' }, 'SIGINT');
      throw new PluginError(await this.ended);
    }
  }

  #asking<T>(hook: string, location: string, answer: Promise<T>): Promise<T> {
    this.#lastHook = location;
    const succeed = (result: T): T => {
      this.#options.onCalled(hook);
      return result;
    };
    return answer.then(succeed, (error: unknown) => {
      const message =
        error instanceof CallTimeoutError
          ? withCause(`no answer within ${this.#manifest!.timeoutSeconds} s`, this.#heartbeat.informerFault)
          : errorMessage(error);
      const fault = error instanceof PluginError ? error.fault : { message, location };
      // The end of the process is reported once, and not for each call.
      if (!this.#ending.signal.aborted) {
        this.#options.onFault(fault);
        this.#options.onCalled(hook, fault);
        if (error instanceof PluginError) this.#options.onHookThrew();
      }
      throw new PluginError(fault);
    });
  }

  #tick(): void {
    this.#channel.advance(tickMs);
    this.#silentMs += tickMs;
    if (this.#loggedLines > maxLinesPerTick) this.#options.logger.warn('the plugin prints too much: lines are dropped');
    this.#loggedLines = 0;
    const timeoutSeconds = this.#manifest?.timeoutSeconds ?? Number.POSITIVE_INFINITY;
    const interrupt = (message: string, location = ''): void => this.#end({ message, location }, 'SIGINT');
    if (this.memoryMiB > this.memoryLimitMiB) interrupt(this.#memoryMessage(), this.#heartbeat.allocator);
    else if (this.#silentMs > timeoutSeconds * 1000 + 2 * heartbeatMs)
      interrupt(`blocked its process for more than ${timeoutSeconds} s`);
    else if (this.#socket!.writableLength > maxBacklogLength)
      interrupt('does not keep up with its requests and watches');
    else if (this.#isRetired && this.#channel.isIdle) void this.stop();
  }

  #memoryMessage(): string {
    return `used more than its memory limit of ${this.memoryLimitMiB} MiB`;
  }

  /** Without a signal, the process is about to exit by itself. */
  #end(cause: Fault, signal?: NodeJS.Signals): void {
    if (signal === 'SIGKILL') this.#child.kill(signal);
    if (this.#cause !== undefined) return;
    this.#cause = cause;
    if (signal === 'SIGINT') {
      this.#stderr = '';
      this.#child.kill(signal);
    }
    setTimeout(() => this.#child.kill('SIGKILL'), killTimeoutMs).unref();
  }

  #causeOfEnd(exit: string): Fault {
    const isOutOfMemory = /heap out of memory|std::bad_alloc|Fatal process (OOM|out of memory)/.test(this.#stderr);
    const cause =
      this.#cause ??
      (isOutOfMemory
        ? { message: this.#memoryMessage(), location: this.#heartbeat.allocator }
        : { message: `its process ended with ${exit}`, location: '' });
    const { directory, name } = this.#options.settings;
    const paths = [...this.stamps.keys(), ...Object.keys(this.#program?.files ?? {})];
    const location = cause.location || locate(this.#stderr, paths, directory) || this.#lastHook || `${name}.ts`;
    return { ...cause, location };
  }

  /** Logs what the plug-in prints, and keeps the end of standard error, where Node says why it ends. */
  #followOutput(): void {
    const { stdin, stdout, stderr } = this.#child;
    const { logger } = this.#options;
    for (const stream of [stdin, stdout, stderr]) stream?.on('error', (err) => logger.debug({ err }, 'a pipe broke'));
    const log = (level: 'info' | 'warn', text: string): void => {
      if (this.#loggedLines > maxLinesPerTick) return;
      for (const output of text.split('\n', 2 * maxLinesPerTick))
        if (output.trim() !== '' && this.#loggedLines++ < maxLinesPerTick)
          logger[level](output.slice(0, maxLineLength));
    };
    stdout?.setEncoding('utf8').on('data', (text: string) => log('info', text));
    stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-16_384);
      log('warn', text);
    });
  }
}
