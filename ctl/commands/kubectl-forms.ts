// Parses a command line as kubectl would. If the line uses a flag or a syntax that only kubectl supports, balsactl
// refuses it and prints the equivalent kubectl command.
import type { Command, Option } from 'commander';
import { shellWord } from '../../daemon/lib/shell-quote.ts';
import { kubeconfigUnknownToKubectl } from '../client/find-kubeconfig.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { globalFlags, type SharedCommand, sharedCommands } from './kubectl-table.ts';

/** One flag with its value, or one operand. */
interface Token {
  /** Such as `-n`. Undefined for an operand. */
  readonly flag?: string;
  readonly option?: Option | undefined;
  readonly value?: string | undefined;
  /** The command-line words of this token, as they would be passed to kubectl. */
  readonly typed: readonly string[];
}

interface SharedLine {
  /** The command's words as typed, such as `top po`. */
  readonly path: readonly string[];
  readonly row: SharedCommand;
  readonly tokens: readonly Token[];
  /** `--` and the words after it. */
  readonly tail: readonly string[];
}

const isFlag = (word: string): boolean => /^-./.test(word);
const takesValue =
  /^(-[nolcs]|--(kubeconfig|context|server|namespace|output|selector|container|as|user|cluster|token|password))$/;

/** Finds the command and its subcommands among the words. Flags may come before them. */
function findCommand(program: Command, words: readonly string[]): { chain: Command[]; path: string[]; rest: string[] } {
  const found = { chain: [] as Command[], path: [] as string[], rest: [] as string[] };
  let candidates = program.commands;
  for (const [index, word] of words.entries()) {
    const before = words[index - 1] ?? '';
    const command = candidates.find((each) => [each.name(), ...each.aliases()].includes(word));
    if (command !== undefined && !takesValue.test(before)) {
      found.chain.push(command);
      found.path.push(word);
      candidates = command.commands;
    } else {
      found.rest.push(word);
      const mayBeValue = isFlag(before) && !before.includes('=');
      if (!isFlag(word) && !mayBeValue) candidates = [];
    }
  }
  return found;
}

function tokenize(words: readonly string[], options: readonly Option[]): Token[] {
  const tokens: Token[] = [];
  const left = [...words];
  for (let word = left.shift(); word !== undefined; word = left.shift()) {
    const [, flag, attached = ''] = /^(--[^=]+|-.)(.*)$/s.exec(word) ?? [];
    const option = options.find(({ short, long }) => flag === short || flag === long);
    if (flag === undefined) tokens.push({ typed: [word] });
    else if (option?.required === false && /^[^=]/.test(attached)) {
      // The word combines several one-letter flags, such as -it.
      tokens.push({ flag, option, typed: [flag] });
      left.unshift(`-${attached}`);
    } else if (attached !== '') tokens.push({ flag, option, value: attached.replace(/^=/, ''), typed: [word] });
    else if ((option?.required ?? takesValue.test(flag)) && left.length > 0) {
      // balsactl takes `-f a b` and `--env A=1 B=2`, where kubectl repeats the flag.
      const continues = (next: string): boolean => !isFlag(next) && (flag !== '--env' || next.includes('='));
      do {
        const value = left.shift()!;
        tokens.push({ flag, option, value, typed: [flag, value] });
      } while (option?.variadic && left.length > 0 && continues(left[0]!));
    } else tokens.push({ flag, option, typed: [word] });
  }
  return tokens;
}

/** Returns undefined unless the words name a command that kubectl has too. */
function readLine(program: Command, words: readonly string[]): SharedLine | undefined {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const { chain, path, rest } = findCommand(program, words.slice(0, end));
  const row = sharedCommands.get(chain.map((command) => command.name()).join(' '));
  const options = [program, ...chain].flatMap((command) => command.options);
  return row && { path, row, tokens: tokenize(rest, options), tail: words.slice(end) };
}

function hintFor({ path, row, tokens, tail }: SharedLine): string {
  const words = tokens.flatMap(({ flag, option, value = '', typed }) => {
    if (flag === '--token' || flag === '--password') return `${flag}=...`;
    if (option?.long === '--output' && row.formats === undefined) return [];
    // A --server value that is not a URL is an address of Balsa's control API, which kubectl cannot use.
    if (flag === '--server' && !value.includes('://')) return [];
    return (flag && row.inKubectl?.[typed.join(' ')]?.split(' ')) || typed;
  });
  const choosesCluster =
    path[0] === 'config' || tokens.some(({ flag }) => flag === '--kubeconfig' || flag === '--context');
  const kubeconfig = choosesCluster ? undefined : kubeconfigUnknownToKubectl();
  if (kubeconfig !== undefined) words.push(`--kubeconfig=${kubeconfig}`);
  return `hint: kubectl ${[...path, ...words, ...tail].map(shellWord).join(' ')}`;
}

/** Returns `problem`, followed by a hint with the kubectl equivalent of the current command line, if kubectl has the command. */
export function withKubectlHint(program: Command, problem: string): string {
  const line = readLine(program, process.argv.slice(2));
  return line === undefined ? problem : `${problem}\n${hintFor(line)}`;
}

/**
 * Translates a token into balsactl's words. Returns undefined if only kubectl supports the token. A flag that neither
 * program knows is returned unchanged, so that the parser (commander) reports it.
 */
function translate({ flag, option, value, typed }: Token, row: SharedCommand): readonly string[] | undefined {
  if (flag === undefined) return typed;
  const synonym = row.synonyms?.[value === undefined || value === 'true' ? flag : `${flag}=${value}`];
  if (synonym !== undefined) return synonym === '' ? [] : [synonym];
  if (option === undefined) {
    if ((flag === '-n' || flag === '--namespace') && row.ignoresNamespace) return [];
    return `${row.flags} ${globalFlags}`.split(/\s+/).includes(flag) ? undefined : typed;
  }
  if (value === undefined) return typed;
  if (!option.required) return value === 'true' ? [flag] : value === 'false' ? [] : undefined;
  return option.long === '--output' && row.formats?.test(value) ? undefined : [`${option.long}=${value}`];
}

/**
 * Translates kubectl's spellings in a command line into balsactl's, for the parser (commander). Throws a UsageError if
 * the line uses something that only kubectl supports, so that no request is sent.
 */
export function withKubectlForms(program: Command, words: readonly string[]): readonly string[] {
  const line = readLine(program, words);
  if (line === undefined || line.tokens.some(({ flag }) => flag === '-h' || flag === '--help')) return words;
  const { path, row, tokens, tail } = line;
  const refuse = (form: string): never => {
    throw new UsageError(`${path.join(' ')} does not take ${form}, but kubectl does\n${hintFor(line)}`);
  };
  const translated = tokens.flatMap((token, index) => {
    const own = translate(token, row) ?? refuse(token.option ? token.typed.join(' ') : token.flag!);
    const isSwitchedOff = tokens.slice(index).some(({ option, value }) => option === token.option && value === 'false');
    return token.option?.required === false && isSwitchedOff ? [] : own;
  });
  // The value of a mistyped flag would be taken for an operand. In that case the parser reports the typo, and the
  // operands are not refused here.
  const hasTypo = tokens.some(({ flag, option, typed }) => flag && !option && translated.includes(typed[0]!));
  const form = row.form?.({
    operands: tokens.flatMap(({ flag, typed }) => (flag === undefined ? typed : [])),
    valuesOf: (long) => tokens.flatMap(({ option, value }) => (option?.long === long ? (value ?? []) : [])),
  });
  return form && !hasTypo ? refuse(form) : [...path, ...translated, ...tail];
}
