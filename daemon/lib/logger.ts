import { type Logger as PinoLogger, pino } from 'pino';

import type { Owner } from './components/owner.ts';
import { shortenLine } from './log-length.ts';
import { limitRepeats } from './log-limit.ts';
import { recentLines } from './recent-log-lines.ts';

export type Logger = PinoLogger & {
  /** The component that gets the health checks and uncaught errors of the logger's users. Absent outside a component. */
  readonly owner?: Owner | undefined;
};

/** Returns a logger that writes as `logger` does. It and its children have `owner`. */
export const withOwner = (logger: Logger, owner: Owner | undefined): Logger =>
  // pino's children inherit from their parent in the same way.
  Object.assign(Object.create(logger), { owner });

/**
 * The one logger: JSON lines on standard error. The daemon's own has no `component`, and each part takes a child that names
 * one (never a child of that with another: JSON would have the key twice). Key fields (`namespace`, `name`, `node`,
 * `revision`, `err`) keep the same name everywhere.
 *
 * Level: `BALSA_LOG_LEVEL` (trace, debug, info, warn, error, silent), `info` by default. Above `debug`, warnings and errors
 * that repeat are limited, and long lines are shortened.
 */
export function createLogger(component?: string, level: string = process.env['BALSA_LOG_LEVEL'] ?? 'info'): Logger {
  const output = pino.destination({ fd: 2, sync: true });
  const write = (line: string): void => {
    output.write(line);
    recentLines.add(line);
  };
  const writeLimited = limitRepeats(write);
  const logger = pino(
    {
      level,
      base: undefined,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write: level === 'debug' || level === 'trace' ? write : (line) => writeLimited(shortenLine(line)) },
  );
  return component === undefined ? logger : logger.child({ component });
}
