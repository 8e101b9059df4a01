import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const source = join(import.meta.dirname, 'movable-clock.c');
const day = 86_400;

/** A wall clock for some processes alone, which runs as the host's does and can be set while they run. */
export class MovableClock {
  readonly #directory = mkdtempSync(join(tmpdir(), 'balsa-clock-'));
  readonly #library = join(this.#directory, 'movable-clock.so');
  readonly #offset = join(this.#directory, 'offset');
  #days = 0;

  constructor() {
    execFileSync('cc', ['-O2', '-shared', '-fPIC', '-Wall', '-Werror', '-o', this.#library, source]);
    writeFileSync(this.#offset, Buffer.alloc(8));
  }

  /** Where it is, in days from the host's clock. */
  get days(): number {
    return this.#days;
  }

  set(days: number): void {
    this.#days = days;
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64LE(BigInt(Math.round(days * day)));
    // In place: it is mapped into the processes.
    writeFileSync(this.#offset, bytes, { flag: 'r+' });
  }

  now(): Date {
    return new Date(Date.now() + this.#days * day * 1000);
  }

  /** The command as it is to be run to see this clock. What it starts does not. */
  command(command: readonly string[]): string[] {
    return ['env', `LD_PRELOAD=${this.#library}`, `MOVABLE_CLOCK=${this.#offset}`, ...command];
  }

  destroy(): void {
    rmSync(this.#directory, { recursive: true });
  }
}
