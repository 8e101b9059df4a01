import { type Clock, systemClock } from './clock.ts';
import type { Logger } from './logger.ts';

const windowMs = 60_000;

interface Window {
  readonly start: number;
  lines: number;
  suppressed: number;
}

/**
 * Logs what may go wrong for thousands of objects at once, or again and again: a few lines a minute of each message. The
 * first line of the next minute says how many were `suppressed`. Messages must be constants.
 */
export class LimitedLog {
  readonly #logger: Logger | undefined;
  readonly #clock: Clock;
  readonly #linesPerMinute: number;
  readonly #windows = new Map<string, Window>();

  constructor(logger: Logger | undefined, clock: Clock = systemClock, linesPerMinute = 10) {
    this.#logger = logger;
    this.#clock = clock;
    this.#linesPerMinute = linesPerMinute;
  }

  warn(fields: object, message: string): void {
    this.#log('warn', fields, message);
  }

  error(fields: object, message: string): void {
    this.#log('error', fields, message);
  }

  #log(level: 'warn' | 'error', fields: object, message: string): void {
    const now = this.#clock.elapsed();
    const window = this.#windows.get(message);
    if (window === undefined || now - window.start >= windowMs) {
      this.#windows.set(message, { start: now, lines: 1, suppressed: 0 });
      this.#logger?.[level](window?.suppressed ? { ...fields, suppressed: window.suppressed } : fields, message);
    } else if (window.lines < this.#linesPerMinute) {
      window.lines++;
      this.#logger?.[level](fields, message);
    } else {
      window.suppressed++;
      this.#logger?.debug(fields, message);
    }
  }
}
