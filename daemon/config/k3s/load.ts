// Adds k3s's configuration to the options that Balsa was given.

import { existsSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { InputError, readTextFile } from '../../apimachinery/text-file.ts';
import { errorMessage } from '../../lib/errors.ts';
import { defaultDataDir } from '../default-directories.ts';
import type { GivenOption, GivenOptions, WrittenOptions } from '../given-options.ts';
import { hostAddresses } from '../host-facts.ts';
import { certifiedNodeName } from '../last-node-name.ts';
import { ConfigError } from '../parse.ts';
import { restoredOptionsName } from '../restored-options.ts';
import { copiesDirectory, defaultK3sConfig, defaultK3sDataDir } from './directories.ts';
import type { K3sConfig, K3sNote, K3sSettings } from './k3s-config.ts';
import { type K3sRole, k3sConfigFiles, mergeK3sSettings, readK3sConfigFiles, readK3sVariables } from './settings.ts';
import { guessRole, translate } from './translate.ts';
import type { K3sHost, Translation } from './translation.ts';
import { k3sUserFiles, unknownFile } from './user-files.ts';

/** `server` or `agent` on a command line, and the flags of k3s that follow it. */
export interface K3sCommand {
  readonly role: K3sRole;
  readonly settings: K3sSettings;
  /** The caller copies or names the user's files in k3s's data directory. */
  readonly handlesFiles?: boolean;
}

/** Balsa's own flag adds to these lists, as a flag of k3s would. It replaces any other option. */
const addingUp = ['disable', 'tlsSan', 'nodeLabel', 'nodeTaint'];

/** k3s evicts pods when 5% of the disk are left. Balsa's own thresholds could empty a node that k3s has filled. */
const nodeDefaults = {
  evictionHard:
    'memory.available<100Mi,nodefs.available<5%,nodefs.inodesFree<5%,imagefs.available<5%,imagefs.inodesFree<5%,pid.available<5%',
};

function newDefaultsOf(translation: Translation): WrittenOptions {
  if (translation.role === 'agent' || translation.option('join')) return nodeDefaults;
  const anonymous = translation.option('authenticationConfig') ? {} : { anonymousAuth: false };
  return { ...nodeDefaults, podCidr: '10.42.0.0/16', serviceCidr: '10.43.0.0/16', ...anonymous };
}

const hostWith = (given: GivenOptions): K3sHost => ({
  readText: readTextFile,
  exists: existsSync,
  list: (directory) => readdirSync(directory).sort(),
  addresses: hostAddresses,
  ownOption: (name) => (given.has(name) ? String(given.get(name)?.value) : undefined),
});

/** Only a file that the user has named must exist. Throws ConfigError. */
function readFiles(named: GivenOption | undefined, path: string, notes: K3sNote[]): K3sSettings {
  try {
    const files = k3sConfigFiles(path);
    if (files.length === 0 && named !== undefined) throw new Error('there is no such file');
    return readK3sConfigFiles(files, notes);
  } catch (error) {
    if (error instanceof InputError) throw new ConfigError(error.message);
    throw new ConfigError(`${named?.source ?? 'k3s'}: cannot read ${path}: ${errorMessage(error)}`);
  }
}

/** Merges k3s's variables, files and `flags`. `option` is `--k3s-config`. Throws ConfigError. */
export function readK3sSettings(option: GivenOption | undefined, flags: K3sSettings, environment: NodeJS.ProcessEnv) {
  const variables = readK3sVariables(environment);
  const flag = (flags.get('config') ?? variables.get('config'))?.at(-1);
  const named = option ?? (flag?.text ? { value: flag.text, source: flag.source } : undefined);
  const path = resolve(String(named?.value ?? defaultK3sConfig));
  const notes: K3sNote[] = [];
  return { settings: mergeK3sSettings(variables, readFiles(named, path, notes), flags), path, notes };
}

/** Adds the files that k3s reads unasked. A new first server takes the token of the k3s before it, which the other nodes have. */
function addImpliedFiles(settings: K3sSettings, path: string, isNewCluster: boolean): void {
  const imply = (flag: string, file: string, ...unless: string[]): void => {
    if (![flag, ...unless].some((name) => settings.get(name)?.at(-1)?.text) && existsSync(file))
      settings.set(flag, [{ text: file, source: file }]);
  };
  imply('private-registry', join(dirname(path), 'registries.yaml'));
  const dataDir = settings.get('data-dir')?.at(-1)?.text || defaultK3sDataDir;
  if (isNewCluster) imply('token-file', join(dataDir, 'server/token'), 'token', 'cluster-secret', 'server');
}

const unreadFiles = (k3sDataDir: string): K3sNote[] =>
  k3sUserFiles(k3sDataDir).flatMap(({ source, reason }) =>
    reason && reason !== unknownFile ? [{ source, reason }] : [],
  );

/** Whether the node has neither joined a cluster nor created one. */
export const isNewNode = (dataDir: string): boolean =>
  !['cluster.json', 'store', 'external-etcd.json'].some((name) => existsSync(join(dataDir, name)));

/** A node whose certificate has the name 7 for `node-name: 007` keeps that name, to which its pods and volumes are bound. */
function keepNumericName(settings: K3sSettings, dataDir: string): void {
  const name = settings.get('node-name')?.at(-1);
  const text = String(Number(name?.text));
  if (name?.text && text !== 'NaN' && certifiedNodeName(dataDir) === text)
    settings.set('node-name', [{ ...name, text }]);
}

function roleOf(given: GivenOptions, command: K3sCommand | undefined, settings: K3sSettings): K3sRole {
  const role = given.get('role')?.value;
  if (role === undefined) return command?.role ?? guessRole(settings);
  return String(role).includes('server') ? 'server' : 'agent';
}

function withTranslation(given: GivenOptions, translation: Translation, path: string): Map<string, GivenOption> {
  const all = new Map<string, GivenOption>([...translation.options, ...given]);
  for (const [name, option] of translation.options)
    if (addingUp.includes(name) && given.has(name))
      all.set(name, { ...given.get(name)!, value: `${option.value},${given.get(name)!.value}` });
  for (const name of Object.keys(translation.extras.secrets)) all.set(name, { value: path, source: path });
  const roles = translation.role === 'agent' ? 'agent' : translation.isOn('disable-agent') ? 'server' : 'server,agent';
  if (!all.has('role')) all.set('role', { value: roles, source: path });
  return all;
}

/**
 * Returns `given` with what k3s's variables, files and flags set, and with a `K3sConfig` under the name `k3s`. Nothing of k3s is
 * read without `--k3s-config` or a `command`. Throws ConfigError.
 */
export function withK3sOptions(
  given: GivenOptions,
  command: K3sCommand | undefined,
  environment: NodeJS.ProcessEnv,
): GivenOptions {
  const option = given.get('k3sConfig')?.value ? given.get('k3sConfig') : undefined;
  if (option === undefined && command === undefined) return given;
  const { settings, path, notes } = readK3sSettings(option, command?.settings ?? new Map(), environment);
  const ownDataDir = String(given.get('dataDir')?.value ?? defaultDataDir);
  const has = (name: string): boolean => existsSync(join(ownDataDir, name));
  const isNew = isNewNode(ownDataDir);
  const hasOwnCluster = !isNew && !has('cluster.json');
  const role = roleOf(given, command, settings);
  keepNumericName(settings, ownDataDir);
  addImpliedFiles(settings, path, isNew && role === 'server');
  const translation = translate(settings, role, hostWith(given));
  const other = translation.options.get('join');
  if (other !== undefined && hasOwnCluster && role === 'server') {
    translation.options.delete('join');
    translation.note(other.source, 'this server keeps the cluster that it has created, as in k3s');
  }

  const all = withTranslation(given, translation, path);
  const newDefaults = isNew && !has(restoredOptionsName) ? newDefaultsOf(translation) : undefined;
  for (const [name, value] of Object.entries(newDefaults ?? {}))
    if (!all.has(name)) all.set(name, { value, source: `${restoredOptionsName}: ${name}` });
  const { extras, k3sDataDir: dataDir } = translation;
  if (isNew && !command?.handlesFiles && dirname(path) !== copiesDirectory) notes.push(...unreadFiles(dataDir));
  const k3s: K3sConfig = { ...extras, notes: [...notes, ...extras.notes], settings, dataDir, newDefaults };
  return all.set('k3s', { value: k3s, source: path });
}

export const describeNote = ({ source, reason }: K3sNote): string => `${source}: not honoured: ${reason}`;

/** Reports what is not honoured. Throws ConfigError if the node must not run without it. */
export function checkK3sNotes(
  k3s: { readonly notes: readonly K3sNote[] } | undefined,
  warn: (warning: string) => void,
): void {
  const { notes = [] } = k3s ?? {};
  for (const note of notes) if (!note.isVital) warn(describeNote(note));
  const vital = notes.filter(({ isVital }) => isVital);
  if (vital.length > 0)
    throw new ConfigError(vital.map(({ source, reason }) => `${source}: cannot be ignored: ${reason}`).join('\n'));
}
