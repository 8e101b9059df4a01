// A replaced HAProxy has outdated routes, and costs memory until its last connection ends, so it gets a deadline.
// The deadlines are kept in a file, because the processes outlive balsad.
import { existsSync, readFileSync } from 'node:fs';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { commandLineOf, signalProcess } from '../lib/processes.ts';
import { replaceFile } from '../lib/replace-file.ts';
import { processesOf, recordedPid, type Service } from '../lib/supervisor/service.ts';
import { guarded } from '../lib/uncaught-errors.ts';

const drainMs = 30 * 60_000;

interface OutdatedProcessesOptions {
  readonly service: Service;
  readonly file: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Deadline {
  readonly pid: number;
  /** Tells the process from a later one with the same pid. */
  readonly command: string;
  readonly endAt: number;
}

const commandOf = (pid: number): string => commandLineOf(pid).join(' ');

export class OutdatedProcesses {
  readonly #options: OutdatedProcessesOptions;
  #deadlines: Deadline[] = [];

  constructor(options: OutdatedProcessesOptions) {
    const { file, logger } = options;
    this.#options = options;
    try {
      if (existsSync(file)) for (const deadline of JSON.parse(readFileSync(file, 'utf8'))) this.#add(deadline);
    } catch (err) {
      logger.warn({ err, file }, 'cannot read when replaced HAProxy processes end; they get up to a day');
    }
  }

  /** Gives a deadline to each replaced process that has none. */
  endLater(): void {
    const { file, clock, logger } = this.#options;
    const replaced = this.#replaced();
    this.#deadlines = this.#deadlines.filter(
      ({ pid, command }) => replaced.includes(pid) && commandOf(pid) === command,
    );
    const added = replaced.filter((pid) => !this.#deadlines.some((deadline) => deadline.pid === pid));
    if (added.length === 0) return;

    for (const pid of added) this.#add({ pid, command: commandOf(pid), endAt: clock.now() + drainMs });
    try {
      replaceFile(file, JSON.stringify(this.#deadlines), 0o600, { sync: 'none' });
    } catch (err) {
      logger.warn({ err, file }, 'cannot save when replaced HAProxy processes end; after a restart they get a day');
    }
  }

  #replaced(): number[] {
    const { service } = this.#options;
    return processesOf(service).filter((pid) => pid !== recordedPid(service));
  }

  #add({ pid, command, endAt }: Deadline): void {
    const { clock, logger } = this.#options;
    const end = (): void => {
      if (this.#replaced().includes(pid) && commandOf(pid) === command) signalProcess(pid, 'SIGTERM');
    };
    // The host's clock may have been set back.
    const leftMs = Math.min(endAt - clock.now(), drainMs);
    clock.after(Math.max(0, leftMs), guarded(logger, end));
    this.#deadlines.push({ pid, command, endAt });
  }
}
