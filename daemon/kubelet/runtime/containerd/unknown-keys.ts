// containerd starts in spite of keys that it does not know, such as a misspelt one or one of a later release. 1.x does not even log them.

import { isDeepStrictEqual } from 'node:util';
import { argv } from '../../../lib/argv.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { type DropIns, parseDropIns } from './drop-ins.ts';
import { isTable, type KeyPath, type Table, toVersion2, valueAt } from './toml.ts';

const maxNamedKeys = 5;

const leavesOf = (value: unknown, path: KeyPath = []): KeyPath[] =>
  isTable(value) ? Object.entries(value).flatMap(([key, inner]) => leavesOf(inner, [...path, key])) : [path];

/** containerd reads keys in any case. */
const idOf = (path: KeyPath): string => JSON.stringify(path).toLowerCase();

/** Generated files are full of these, which ask for nothing. */
const isEmpty = (value: unknown): boolean => value === '' || isDeepStrictEqual(value, []);

/** The text that containerd prints for `config dump` and for `config default`. */
export interface PrintedConfigs {
  readonly dump: string;
  readonly defaults: string;
}

/** Names the drop-ins' keys that containerd has not understood. A copy of a key of `base` is ours, not the user's. */
export async function describeUnknownKeys(
  base: string,
  dropIns: DropIns,
  printed: PrintedConfigs,
): Promise<string | undefined> {
  const { parse } = await import('smol-toml');
  const read = (text: string): Table => parse(text, { integersAsBigInt: true });
  const [ours, understood, defaults] = [read(base), read(printed.dump), toVersion2(read(printed.defaults))];
  // The dump of containerd 2 repeats the table of a plugin that does not exist.
  const exists = (path: KeyPath): boolean => path[0] !== 'plugins' || valueAt(defaults, path.slice(0, 2)) !== undefined;
  const known = new Set(leavesOf(toVersion2(understood)).filter(exists).map(idOf));
  // Version 4 has turned the tables outside `plugins` into plugins.
  const isComparable = (path: KeyPath): boolean => path[0] === 'plugins' || Number(understood['version']) <= 3;
  const problems = (await parseDropIns(dropIns)).flatMap(([name, table]) => {
    const asks = (path: KeyPath): boolean =>
      !isEmpty(valueAt(table, path)) && !isDeepStrictEqual(valueAt(table, path), valueAt(ours, path));
    const keys = leavesOf(table)
      .filter((path) => isComparable(path) && asks(path) && !known.has(idOf(path)))
      .map((path) => path.slice(-2).join('.'));
    const more = keys.length > maxNamedKeys ? ` and ${keys.length - maxNamedKeys} more` : '';
    return keys.length === 0 ? [] : [`${name}: ${keys.slice(0, maxNamedKeys).join(', ')}${more}`];
  });
  return problems.length === 0
    ? undefined
    : `this containerd does not know these keys of its drop-ins, and ignores them: ${problems.join('; ')}. Correct or remove them, and restart balsad`;
}

interface Configured {
  readonly program: string;
  readonly configFile: string;
  readonly base: string;
  readonly dropIns: DropIns;
  readonly logger: Logger;
}

/** Asks containerd what it has understood. Logs the problem, and returns it. */
export async function reportUnknownKeys({
  program,
  configFile,
  base,
  dropIns,
  logger,
}: Configured): Promise<string | undefined> {
  if (Object.keys(dropIns).length === 0) return undefined;
  try {
    const print = async (what: string): Promise<string> =>
      (await runProgram(program, argv`--config ${configFile} config ${what}`)).stdout;
    const [dump, defaults] = await Promise.all([print('dump'), print('default')]);
    const problem = await describeUnknownKeys(base, dropIns, { dump, defaults });
    if (problem !== undefined) logger.warn(problem);
    return problem;
  } catch (error) {
    // Further lines of a TOML error quote the configuration, which may hold passwords.
    logger.warn({ reason: errorMessage(error).split('\n')[0] }, "cannot check containerd's drop-ins for unknown keys");
    return undefined;
  }
}
