/** A Go program's command line. It knows which flags have not been read, so that none is dropped in silence. */
export class Flags {
  readonly #values = new Map<string, string[]>();
  readonly #read = new Set<string>();

  constructor(args: readonly string[]) {
    // envtest's templates leave empty arguments.
    const words = args.filter((word) => word !== '');
    for (let word = words.shift(); word !== undefined; word = words.shift()) {
      const [, name, attached] = /^--?(\w[\w-]*)(?:=(.*))?$/s.exec(word) ?? [];
      if (name === undefined) throw new Error(`${JSON.stringify(word)} is not a flag`);
      const value = attached ?? (words[0]?.startsWith('-') === false ? words.shift()! : 'true');
      const key = name.replaceAll('_', '-');
      this.#values.set(key, [...(this.#values.get(key) ?? []), value]);
    }
  }

  /** The last value; undefined if that is empty. */
  value(name: string): string | undefined {
    this.#read.add(name);
    return this.#values.get(name)?.at(-1) || undefined;
  }

  required(name: string): string {
    const value = this.value(name);
    if (value === undefined) throw new Error(`--${name} is required`);
    return value;
  }

  /** The comma-separated items of all values. */
  list(name: string): string[] | undefined {
    this.#read.add(name);
    return this.#values
      .get(name)
      ?.flatMap((value) => value.split(','))
      .filter((item) => item !== '');
  }

  unread(): string[] {
    return [...this.#values.keys()].filter((name) => !this.#read.has(name));
  }
}
