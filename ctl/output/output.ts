import { Option } from 'commander';

/** JSON for scripts; 64-bit numbers as numbers while they are exact, else as text. `indent` 0: on one line. */
export const toJson = (value: unknown, indent = 2): string =>
  `${JSON.stringify(
    value,
    (_, part: unknown) =>
      typeof part === 'bigint' ? (part <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(part) : part.toString()) : part,
    indent,
  )}\n`;

/** `-o json`, which every command has that says more than text for people. */
export const jsonOption = (): Option => new Option('-o, --output <format>', 'for scripts').choices(['json']);

export interface OutputFlags {
  readonly output?: string;
}

/** Says what was done: a line for people, or one of JSON. */
export function tell(flags: OutputFlags, text: string, facts: object): void {
  process.stdout.write(`${flags.output === 'json' ? toJson(facts, 0) : `${text}\n`}`);
}
