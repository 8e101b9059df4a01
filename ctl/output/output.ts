import { Option } from 'commander';
import { parse } from 'yaml';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { isTooDeepForYaml, writeYaml } from '../../daemon/apimachinery/yaml.ts';

/** JSON for scripts, with all digits of 64-bit numbers. `indent` 0: on one line. */
export const toJson = (value: unknown, indent = 2): string => `${stringifyExact(value, indent)}\n`;

/** `-o json`, for a command whose `-o yaml` prints the object in kubectl. */
export const jsonOption = (): Option => new Option('-o, --output <format>', 'for scripts').choices(['json']);

/** `-o json|yaml`. */
export const outputOption = (): Option =>
  new Option('-o, --output <format>', 'print the result for scripts').choices(['json', 'yaml']);

export interface OutputFlags {
  readonly output?: string;
}

/** Returns `value` as one document in the format of `-o`. YAML is made from the JSON, so that both have the same fields. */
export const serialize = ({ output }: OutputFlags, value: unknown): string =>
  output === 'yaml' && !isTooDeepForYaml(value)
    ? writeYaml(parse(toJson(value), { intAsBigInt: true }))
    : toJson(value);

/** Prints a command's result: `value` with `-o`, and else the text for people. */
export function printResult(flags: OutputFlags, value: unknown, text: () => string): void {
  process.stdout.write(flags.output ? serialize(flags, value) : text());
}

/** Returns one of several results: a line of JSON, or a YAML document. */
export const streamItem = (flags: OutputFlags, facts: object): string =>
  flags.output === 'yaml' ? `---\n${serialize(flags, facts)}` : toJson(facts, 0);

/** Says what was done: in a line for people, a line of JSON, or a YAML document. */
export function tell(flags: OutputFlags, text: string, facts: object): void {
  process.stdout.write(flags.output ? streamItem(flags, facts) : `${text}\n`);
}
