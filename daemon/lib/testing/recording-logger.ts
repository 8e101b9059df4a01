import { pino } from 'pino';
import type { Logger } from '../logger.ts';

/** A logger that keeps its warnings and errors, parsed. */
export function recordingLogger(): { logger: Logger; lines: Record<string, unknown>[] } {
  const lines: Record<string, unknown>[] = [];
  return { logger: pino({ level: 'warn' }, { write: (line) => lines.push(JSON.parse(line)) }), lines };
}
