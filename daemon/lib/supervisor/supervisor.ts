import type { ChildProcess } from 'node:child_process';
import { closeSync, openSync, rmSync } from 'node:fs';
import { type Clock, systemClock } from '../clock.ts';
import { failureOf, QuotingError, type Report } from '../components/component.ts';
import { addHealthCheck } from '../components/health-checks.ts';
import { errorMessage } from '../errors.ts';
import type { Logger } from '../logger.ts';
import { every, type Periodic } from '../periodic.ts';
import { commandLineOf } from '../processes.ts';
import { replaceFile } from '../replace-file.ts';
import { pollUntil } from '../retry.ts';
import { isMissingProgram } from '../run-program.ts';
import { runningTimeout } from '../running-timeout.ts';
import { guardListeners } from '../uncaught-errors.ts';
import { logMode, logSize, logTail, rotateLog } from './log-file.ts';
import { type RestartPolicy, RestartTimer } from './restart-timer.ts';
import { recordedPid, type Service, stopService } from './service.ts';
import { type Command, spawnChild } from './spawn-child.ts';

export interface SupervisorOptions extends Service {
  readonly logFile: string;
  readonly maxLogBytes: number;
  readonly startTimeoutMs: number;
  readonly backoff: RestartPolicy;
  /** Called after the back-off when the process has ended, and again while it rejects. It should lead to `start`. */
  readonly restart: () => void | Promise<void>;
  readonly logger: Logger;
  /** Times the back-off. */
  readonly clock?: Clock;
}

export interface Launch extends Command {
  /** Where standard output is appended, instead of the log. The caller rotates it. */
  readonly outputFile?: string | undefined;
}

/** Whether the process serves. A rejection means not yet. */
export type ReadinessCheck = (pid: number) => Promise<boolean>;

interface Supervised {
  readonly pid: number;
  readonly since: number;
  /** Returns how the process has ended, if it has. */
  readonly exit: () => string | undefined;
}

const readinessPollMs = 20;
/** For the size of the log, and the end of an adopted process, which sends no SIGCHLD. */
const checkIntervalMs = 1000;
const maxQuotedBytes = 2000;
/** A process that has ended this often within the period is not well between its ends either. */
const crashLoop = { exits: 3, periodMs: 60_000 };

function exitOf({ exitCode, signalCode }: ChildProcess): string | undefined {
  if (exitCode === null && signalCode === null) return undefined;
  return `it ended with ${signalCode ?? `exit code ${exitCode}`}`;
}

/** Keeps a program running that outlives balsad: starts or adopts it, has it restarted with back-off, and bounds its log. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #clock: Clock;
  readonly #restarts: RestartTimer;
  #current: Supervised | undefined;
  #checks: Periodic | undefined;
  /** Why no process runs, since one has ended. */
  #down: Report;
  #exits: readonly { readonly at: number; readonly reason: string }[] = [];
  #released = new AbortController();

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#restarts = new RestartTimer(options.backoff, this.#clock);
    addHealthCheck(options.logger, { problem: () => this.#down ?? this.#crashLoop(), failure: () => this.#down });
  }

  /** The PID of the process that has become ready, until it ends. */
  get pid(): number | undefined {
    return this.#current?.pid;
  }

  /** Supervises a process that an earlier balsad left. Returns false if it does not become ready. */
  async adopt(pid: number, isReady: ReadinessCheck): Promise<boolean> {
    const { name, matches, logger } = this.#options;
    const exit = (): string | undefined => (matches(commandLineOf(pid)) ? undefined : 'it ended');
    try {
      await this.#superviseWhenReady({ pid, since: this.#clock.elapsed(), exit }, isReady);
    } catch (err) {
      logger.warn({ pid, err }, `cannot adopt ${name}`);
      return false;
    }
    this.#rotateLog();
    logger.info({ pid }, `adopted ${name}`);
    return true;
  }

  /** Resolves when a new process is ready. One that runs is left for it to take over from, and stays supervised if this rejects. */
  async start(launch: Launch, isReady: ReadinessCheck): Promise<void> {
    const { name, logFile } = this.#options;
    const { signal } = this.#released;
    const previous = this.#current;
    const previousPid = recordedPid(this.#options);
    this.#rotateLog();
    const offset = logSize(logFile);
    const child = this.#spawn(launch);
    const spawnError = new Promise<Error>((resolve) => child.on('error', resolve));
    if (child.pid === undefined) {
      const cause = await spawnError;
      const reason = isMissingProgram(cause) ? 'is not installed (or not on PATH)' : `did not start: ${cause.message}`;
      throw new Error(`${name} ${reason}`, { cause });
    }
    guardListeners(this.#options.logger, child)
      .on('exit', () => this.#checkExit())
      .unref();
    // The previous process may end as soon as the new one serves.
    this.#current = undefined;
    const kill = (): void => void child.kill('SIGKILL');
    signal.addEventListener('abort', kill);
    try {
      // At once: a balsad that is killed during the wait must leave the pid for the next.
      this.#recordPid(child.pid);
      await this.#superviseWhenReady(
        { pid: child.pid, since: this.#clock.elapsed(), exit: () => exitOf(child) },
        isReady,
      );
    } catch (error) {
      kill();
      if (!signal.aborted) {
        this.#current = previous;
        this.#recordPid(previousPid);
      }
      const output = logTail(logFile, maxQuotedBytes, offset).toString().trim();
      const message = `${name} did not start: ${errorMessage(error)}${output && `; ${logFile} ends with: ${output}`}`;
      throw new QuotingError(`${name} does not start; see ${logFile}`, message);
    } finally {
      signal.removeEventListener('abort', kill);
    }
  }

  /** Schedules the restart. For a caller that learns of the end of the process first. */
  reportExit(reason: string): void {
    const ended = this.#current;
    if (ended === undefined) return;
    this.#current = undefined;
    const { name, logFile, logger } = this.#options;
    this.#down = `${name} does not run: ${reason}; see ${logFile}`;
    this.#exits = [...this.#exits, { at: this.#clock.elapsed(), reason }].slice(-crashLoop.exits);
    const delayMs = this.#restarts.schedule(() => void this.#restart(), this.#clock.elapsed() - ended.since);
    logger.warn({ pid: ended.pid, reason, log: logFile, delayMs }, `${name} exited: restarting it`);
  }

  /** Leaves a ready process running, for the next balsad. Cancels a pending restart, and a start in flight. */
  release(): void {
    this.#released.abort(new Error('it was stopped'));
    this.#released = new AbortController();
    this.#restarts.cancel();
    void this.#checks?.stop();
    this.#checks = undefined;
    this.#down = undefined;
    this.#current = undefined;
  }

  async stop(): Promise<void> {
    this.release();
    await stopService(this.#options);
  }

  #spawn(launch: Launch): ChildProcess {
    const { logFile } = this.#options;
    const outputs: number[] = [];
    try {
      for (const file of [launch.outputFile ?? logFile, logFile]) outputs.push(openSync(file, 'a', logMode));
      return spawnChild(launch, ['ignore', ...outputs]);
    } finally {
      for (const output of outputs) closeSync(output);
    }
  }

  async #superviseWhenReady(candidate: Supervised, isReady: ReadinessCheck): Promise<void> {
    const { startTimeoutMs, logger } = this.#options;
    const { signal } = this.#released;
    let timeout: string | undefined;
    let lastError = '';
    const cancelTimeout = runningTimeout(startTimeoutMs, () => {
      timeout = `no answer within ${startTimeoutMs / 1000} s${lastError}`;
    });
    const notYet = (error: unknown): false => {
      lastError = ` (${errorMessage(error)})`;
      return false;
    };
    try {
      await pollUntil(() => signal.aborted || isReady(candidate.pid).catch(notYet), {
        intervalMs: readinessPollMs,
        onPending() {
          const failure = candidate.exit() ?? timeout;
          if (failure !== undefined) throw new Error(failure);
        },
      });
    } finally {
      cancelTimeout();
    }
    signal.throwIfAborted();
    this.#restarts.cancel();
    this.#current = candidate;
    this.#down = undefined;
    this.#checks ??= every(checkIntervalMs, { logger, isAligned: true }, () => {
      this.#checkExit();
      this.#rotateLog();
    });
  }

  #crashLoop(): string | undefined {
    const recent = this.#exits.filter(({ at }) => this.#clock.elapsed() - at < crashLoop.periodMs);
    const { name, logFile } = this.#options;
    return recent.length < crashLoop.exits
      ? undefined
      : `${name} keeps ending: ${recent.at(-1)?.reason}; see ${logFile}`;
  }

  #checkExit(): void {
    const reason = this.#current?.exit();
    if (reason !== undefined) this.reportExit(reason);
  }

  async #restart(): Promise<void> {
    const { name, restart, logger } = this.#options;
    const { signal } = this.#released;
    try {
      await restart();
    } catch (err) {
      if (signal.aborted) return;
      this.#down = failureOf(`${name} cannot be restarted`, err);
      const delayMs = this.#restarts.schedule(() => void this.#restart());
      logger.error({ err, delayMs }, `cannot restart ${name}`);
    }
  }

  #rotateLog(): void {
    const { name, logFile, maxLogBytes, logger } = this.#options;
    try {
      rotateLog(logFile, maxLogBytes);
    } catch (err) {
      logger.warn({ err }, `cannot rotate the log of ${name}`);
    }
  }

  #recordPid(pid: number | undefined): void {
    const { pidFile } = this.#options;
    if (pidFile === undefined) return;
    if (pid === undefined) rmSync(pidFile, { force: true });
    else replaceFile(pidFile, `${pid}\n`, 0o644, { sync: 'none' });
  }
}
