import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';

export interface Option<Value = unknown> {
  /** The form of its value. A flag has none. */
  readonly takes?: string;
  readonly help: string;
  /** Returns the value, or the default if `text` is missing. Returns null for a wrong text. */
  read(text?: string): Value | null;
}
export type Options = Readonly<Record<string, Option>>;

const optionOf =
  <Value>(takes: string, parse: (text: string) => Value | null) =>
  <Default extends Value | undefined = undefined>(help: string, fallback?: Default): Option<Value | Default> => ({
    takes,
    help: fallback === undefined ? help : `${help} (default: ${fallback})`,
    read: (text) => (text === undefined ? (fallback as Default) : parse(text)),
  });
const numberLike = (form: RegExp) => (text: string) => (form.test(text) ? Number(text) : null);

export const flag = (help: string): Option<boolean> => ({ help, read: (text) => text !== undefined });
export const text = optionOf('text', String);
export const list = optionOf('list with commas', (text) => text.split(','));
export const path = optionOf('existing path', (text) => (existsSync(text) ? resolve(text) : null));
export const count = optionOf('whole number', numberLike(/^\d+$/));
export const positive = optionOf('number from 1', numberLike(/^[1-9]\d*$/));

// The options that several rigs share.
const givenSeed = positive('the first seed (default: BALSA_TEST_SEED, or else a random one)');
export const seed: Option<number> = {
  ...givenSeed,
  read: (text) => givenSeed.read(text ?? process.env['BALSA_TEST_SEED'] ?? `${randomInt(1, 1_000_001)}`) ?? null,
};
export const seeds = positive('how many consecutive seeds (default: 1, or as many as --minutes allows)');
export const minutes = (fallback: number) => optionOf('number', numberLike(/^\d*\.?\d+$/))('how long', fallback);
export const dist = path('the build to test', resolve('dist'));
export const out = (name: string) => optionOf('directory', resolve)('gets the logs', resolve('build', name));
export const only = optionOf('pattern', RegExp)('only the cases whose names match', /.*/);
export const keepGoing = flag('go on after a failure');
export const hold = flag('keep the hosts, and print how to enter them');

/** Returns each option's value, and the other arguments as `words`. Throws on what the rig does not take. */
export function parseOptions(rig: { options: Options; words?: string }, args: readonly string[]) {
  const rows = Object.entries(rig.options);
  const options = Object.fromEntries(
    rows.map(([name, { takes }]) => [name, { type: takes ? 'string' : 'boolean' } as const]),
  );
  const given = parseArgs({ args: [...args], options, allowPositionals: rig.words !== undefined });

  const values: Record<string, unknown> = { words: given.positionals };
  for (const [name, { read, takes }] of rows) {
    values[name] = read(given.values[name]?.toString());
    if (values[name] === null) throw new Error(`--${name} takes <${takes}>`);
  }
  return values;
}
