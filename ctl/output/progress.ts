import { formatBytes } from './columns.ts';
import { controlSequence } from './terminal.ts';

const width = 30;
/** Milliseconds between two drawings. */
const intervalMs = 100;

const clearLine = (): string => controlSequence('\r\x1b[K');

/** Disposing of it clears the bar. */
export interface Progress extends Disposable {
  add(bytes: number): void;
}

export function progressLine(what: string, done: number, expected: number): string {
  const part = expected > 0 ? Math.min(1, done / expected) : 0;
  const bar = '#'.repeat(Math.floor(part * width)).padEnd(width, '.');
  return `${what} [${bar}] ${Math.floor(part * 100)}%, ${formatBytes(done)}`;
}

/** Redraws the last line of standard error. Returns false, and writes nothing, where no person watches. */
export function showLine(text: string): boolean {
  const { isTTY, columns } = process.stderr;
  if (isTTY === true) process.stderr.write(`${clearLine()}${text.slice(0, (columns || 80) - 1)}`);
  return isTTY === true;
}

/** A bar on standard error while something long goes on; nothing where no person watches. `expected` in bytes. */
export function showProgress(what: string, expected: () => number): Progress {
  const shown = process.stderr.isTTY === true;
  let done = 0;
  let drawn = 0;
  return {
    add(bytes) {
      done += bytes;
      if (!shown || performance.now() - drawn < intervalMs) return;
      drawn = performance.now();
      process.stderr.write(`${clearLine()}${progressLine(what, done, expected())}`);
    },
    [Symbol.dispose]() {
      if (shown) process.stderr.write(clearLine());
    },
  };
}
