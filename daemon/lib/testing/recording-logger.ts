import { pino } from 'pino';
import type { Clock } from '../clock.ts';
import { limitRepeats } from '../log-limit.ts';
import type { Logger } from '../logger.ts';

/** A logger that keeps its warnings and errors, parsed. */
export function recordingLogger(): { logger: Logger; lines: Record<string, unknown>[] } {
  const lines: Record<string, unknown>[] = [];
  return { logger: pino({ level: 'warn' }, { write: (line) => lines.push(JSON.parse(line)) }), lines };
}

/** The same behind the daemon's limit on repeats. */
export function limitedRecordingLogger(clock: Clock): ReturnType<typeof recordingLogger> {
  const lines: Record<string, unknown>[] = [];
  const write = limitRepeats((line) => lines.push(JSON.parse(line)), clock);
  return { logger: pino({ level: 'warn', formatters: { level: (level) => ({ level }) } }, { write }), lines };
}
