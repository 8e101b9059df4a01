import t, { type Test } from 'tap';

const started = Date.now();

/** Says at once what is going on: a result of tap's comes only when a test has ended. */
export function progress(text: string): void {
  const seconds = Math.round((Date.now() - started) / 1000);
  process.stderr.write(`[${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}] ${text}\n`);
}

export function test(name: string, run: (t: Test) => Promise<void>): Promise<unknown> {
  progress(name);
  return t.test(name, run);
}
