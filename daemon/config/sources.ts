import { readFileSync } from 'node:fs';
import { lineOfField } from '../apimachinery/source-lines.ts';
import { InputError, readTextFile } from '../apimachinery/text-file.ts';
import { readSingleMap } from '../apimachinery/yaml-reader.ts';
import { errorMessage } from '../lib/errors.ts';
import { typoOf } from '../lib/near-name.ts';
import { lineOfVariable, readVariables, serviceOptionsFile } from './environment-file.ts';
import type { GivenOption, GivenOptions } from './given-options.ts';
import { k3sAdvice } from './k3s/advice.ts';
import { k3sFlags } from './k3s/flags.ts';
import { type K3sCommand, withK3sOptions } from './k3s/load.ts';
import { environmentName, kebab, optionRows } from './options.ts';
import { ConfigError } from './parse.ts';

const spelling = (key: string): string => key.toLowerCase().replace(/^balsa_|[-_]/g, '');

const noJoinPort = "this option is gone, because nodes join at the API's port: remove it";

function unknownKey(key: string): string {
  if (key === 'joinPort') return `joinPort: ${noJoinPort}`;
  const meant = optionRows.find(({ name }) => spelling(name) === spelling(key));
  const advice = meant === undefined ? k3sAdvice(kebab(key)) : `: write ${meant.name}`;
  const hint = k3sFlags.has(key.replace(/\+$/, '')) ? "\nhint: give k3s's config.yaml with --k3s-config" : '';
  return `unknown option ${JSON.stringify(key)}${advice}${hint}`;
}

function readConfigFile({ value, source }: GivenOption): GivenOptions {
  const path = String(value);
  const given = new Map<string, GivenOption>();
  try {
    const text = readTextFile(path);
    for (const [key, value] of Object.entries(readSingleMap(text, path, 'plain') ?? {})) {
      const line = lineOfField(text, [key]);
      if (!optionRows.some(({ name }) => name === key)) throw new InputError(path, line, unknownKey(key));
      // A key without a value sets nothing, as in a manifest.
      if (value !== null) given.set(key, { value, source: `${path}:${line}: ${key}` });
    }
  } catch (error) {
    throw new ConfigError(
      error instanceof InputError ? error.message : `${source}: cannot read ${path}: ${errorMessage(error)}`,
    );
  }
  return given;
}

function textOf(environmentFile: string): string {
  try {
    return readFileSync(environmentFile, 'utf8');
  } catch {
    return ''; // A file that is absent, or closed to this user, has set nothing.
  }
}

function sourceOfVariable(name: string, value: string, environmentFile: string): string {
  const line = lineOfVariable(textOf(environmentFile), name, value);
  return line === undefined ? name : `${environmentFile}:${line}: ${name}`;
}

/**
 * Returns what flags, environment, configuration file and k3s's configuration set, in that order of precedence. `flags.k3s` is a
 * K3sCommand. `environmentFile` sets nothing: it only gives variables their lines. Throws ConfigError.
 */
export function givenOptions(
  flags: Readonly<Record<string, unknown>>,
  environment: NodeJS.ProcessEnv,
  environmentFile: string = serviceOptionsFile,
): GivenOptions {
  const flagOrVariable = (name: string): GivenOption | undefined => {
    if (flags[name] !== undefined) return { value: flags[name], source: `--${kebab(name)}` };
    const variable = environmentName(name);
    const value = environment[variable];
    return value === undefined ? undefined : { value, source: sourceOfVariable(variable, value, environmentFile) };
  };
  const joinPort = flagOrVariable('joinPort');
  if (joinPort !== undefined) throw new ConfigError(`${joinPort.source}: ${noJoinPort}`);

  const file = flagOrVariable('config');
  const given = new Map(file === undefined ? [] : readConfigFile(file));
  for (const { name } of optionRows) {
    const option = flagOrVariable(name);
    if (option !== undefined) given.set(name, option);
  }
  return withK3sOptions(given, flags['k3s'] as K3sCommand | undefined, environment);
}

/** A message about options starts with their flags. Returns it with the places where the user set them instead. */
export function withSources(message: string, given: GivenOptions): string {
  const sources = new Map([...given].map(([name, { source }]) => [`--${kebab(name)}`, source]));
  return message.replace(/^--[\w-]+( and --[\w-]+)*/, (flags) =>
    flags.replace(/--[\w-]+/g, (flag) => sources.get(flag) ?? flag),
  );
}

/** Warns of variables whose value is dropped: those that name no option, and those that a later line sets again. */
function droppedVariables(environment: NodeJS.ProcessEnv, environmentFile: string): string[] {
  const known = ['BALSA_CONFIG', 'BALSA_NATIVE_DIR', ...optionRows.map(({ name }) => environmentName(name))];
  const unknown = Object.entries(environment).flatMap(([name, value = '']) => {
    if (!name.startsWith('BALSA_') || known.includes(name)) return [];
    const source = sourceOfVariable(name, value, environmentFile);
    const ofK3s = k3sFlags.get(name.slice('BALSA_'.length).toLowerCase().replaceAll('_', '-'))?.option;
    const meant = ofK3s === undefined ? typoOf(name, known) : environmentName(ofK3s);
    // A shell may have other variables with this prefix.
    if (meant === undefined && source === name) return [];
    return `${source} is ignored, because there is no such option: ${meant ? `write ${meant}` : 'see balsad --help-all'}`;
  });
  const lines = textOf(environmentFile)
    .split('\n')
    .map((line) => Object.entries(readVariables(line))[0]);
  const replaced = lines.flatMap(([name, value] = ['', ''], index) => {
    const last = lines.findLastIndex((line) => line?.[0] === name);
    if (!known.includes(name) || lines[last]?.[1] === value) return [];
    return `${environmentFile}:${index + 1}: ${name} is ignored, because line ${last + 1} sets it again: keep one line, with commas between the items of a list`;
  });
  return [...unknown, ...replaced];
}

/** Warns of variables that systemd reads otherwise than they were meant. None is corrected: one may name the data directory. */
export function environmentWarnings(
  environment: NodeJS.ProcessEnv,
  environmentFile: string = serviceOptionsFile,
): string[] {
  const skipped = textOf(environmentFile)
    .split('\n')
    .flatMap((line, index) => {
      const [, bom, name] = /^(?:(\uFEFF)|\s*export\s+)(BALSA_\w+)=/.exec(line) ?? [];
      if (name === undefined) return [];
      return `${environmentFile}:${index + 1}: ${name}: systemd ignores this line; remove ${bom ? 'the byte order mark' : '"export"'}`;
    });
  const comments = optionRows.flatMap(({ name }) => {
    const variable = environmentName(name);
    const value = environment[variable] ?? '';
    if (!/\s#|#\s/.test(value)) return [];
    return `${sourceOfVariable(variable, value, environmentFile)}: the text after # is part of the value; put a comment on a line of its own`;
  });
  return [...skipped, ...comments, ...droppedVariables(environment, environmentFile)];
}
