import { parseArgs } from 'node:util';

function refuse(message: string): never {
  console.error(`bench: ${message}`);
  process.exit(2);
}

/** The options of a benchmark, each of which takes a value. A wrong one ends the process with exit code 2. */
export class Options<Name extends string> {
  readonly #values: Readonly<Record<string, unknown>>;

  constructor(names: readonly Name[], args: readonly string[] = process.argv.slice(2)) {
    try {
      const options = Object.fromEntries(names.map((name) => [name, { type: 'string' as const }]));
      this.#values = parseArgs({ args: [...args], options }).values;
    } catch (error) {
      refuse(`${(error as Error).message}; the options are ${names.map((name) => `--${name}`).join(', ')}`);
    }
  }

  text(name: Name): string | undefined {
    const value = this.#values[name];
    return typeof value === 'string' ? value : undefined;
  }

  #list(name: Name): string[] | undefined {
    return this.text(name)?.split(',');
  }

  /** Positive integers, separated by commas. */
  counts(name: Name, defaults: readonly number[]): readonly number[] {
    const given = this.#list(name);
    if (given?.some((text) => !/^[1-9]\d*$/.test(text))) refuse(`--${name} takes positive integers, not "${given}"`);
    return given?.map(Number) ?? defaults;
  }

  count(name: Name, fallback: number): number {
    const [first = fallback, ...others] = this.counts(name, []);
    if (others.length > 0) refuse(`--${name} takes one number`);
    return first;
  }

  /** Some of `known`, separated by commas. */
  choices<T extends string>(name: Name, known: readonly T[], defaults = known): ReadonlySet<T> {
    const given = this.#list(name);
    const unknown = given?.find((text) => !known.includes(text as T));
    if (unknown !== undefined) refuse(`--${name} has no "${unknown}"; choose from ${known.join(', ')}`);
    return new Set((given as T[] | undefined) ?? defaults);
  }
}
