// A server's own option values, and how they combine with the stored cluster settings.
import { existsSync } from 'node:fs';
import { readTextFile } from '../apimachinery/text-file.ts';
import { profileDefault } from '../config/cis-profile.ts';
import {
  defaultOf,
  digestOf,
  fileValue,
  fingerprint,
  flagOf,
  type SettingRow,
  type SettingValue,
  settingRows,
} from '../config/cluster-settings.ts';
import { type Config, kebab } from '../config/options.ts';
import { ConfigError } from '../config/parse.ts';
import { errorMessage } from '../lib/errors.ts';
import type { NodeSettings, SharedValues } from './node-settings.ts';
import type { Fingerprints, OwnValue, SettingsRecord } from './settings-record.ts';

export type OwnValues = Readonly<Record<string, OwnValue>>;

export interface Resolved {
  readonly config: Config;
  /** The stored files, by the name of the option. `config` has the paths that they came from. */
  readonly texts: Readonly<Record<string, string>>;
}

/** Throws ConfigError for a file that cannot be read. */
export function readOwnValue(node: NodeSettings, row: SettingRow): OwnValue {
  const fallback = defaultOf(row, node.own);
  const value = node.own[row.name] ?? fallback;
  const isDefault = fingerprint(row, { value }) === fingerprint(row, { value: fallback });
  const origin = node.hasFlag(row) ? 'flag' : isDefault ? 'default' : 'inherited';
  if (row.kind !== 'path' || !value || (origin !== 'flag' && !existsSync(String(value)))) return { value, origin };
  try {
    return { ...fileValue(row, String(value), readTextFile(String(value))), origin };
  } catch (error) {
    throw new ConfigError(`${flagOf(row)}: ${errorMessage(error)}`);
  }
}

export const isMissingFile = (row: SettingRow, { value, text }: SettingValue): boolean =>
  row.kind === 'path' && Boolean(value) && text === undefined && !existsSync(String(value));

function valueInUse(node: NodeSettings, row: SettingRow, record: SettingsRecord, own: OwnValue): SettingValue {
  if (record.unsettled.includes(row.name)) return own;
  const setting = record.settings[row.name];
  const hasOwnCopy =
    row.kind === 'path' && own.origin === 'flag' && setting !== undefined && setting.origin !== 'command';
  if (hasOwnCopy && fingerprint(row, own) === fingerprint(row, setting)) return own;
  return { ...setting, value: node.withOwnItems(row, setting?.value ?? defaultOf(row, node.own)) };
}

const missingFile = (row: SettingRow, path: unknown): string =>
  `${flagOf(row)}: the cluster uses ${path}, which this server lacks: copy that file here`;

/** Throws ConfigError if a file is missing that the server must not run without. */
export function resolveSettings(node: NodeSettings, record: SettingsRecord, values: OwnValues): Resolved {
  const serversHaveIngressPort = Object.values(record.servers).some((server) => server.hasIngressPort);
  const serversAreInCloud = Object.values(record.servers).some((server) => server.isInCloud);
  const config: Record<string, unknown> = { ...node.own, serversHaveIngressPort, serversAreInCloud };
  const texts: Record<string, string> = {};
  for (const row of settingRows) {
    const used = valueInUse(node, row, record, values[row.name]!);
    // A running server has read its file, which an editor may move away for a moment.
    const isRead = node.restart !== undefined && node.config[row.name] === used.value;
    const isMissing = !isRead && isMissingFile(row, used);
    if (isMissing && row.file !== 'optional') throw new ConfigError(missingFile(row, used.value));
    config[row.name] = isMissing ? '' : used.value;
    if (used.text !== undefined) texts[row.name] = used.text;
  }
  for (const { name } of settingRows) {
    const isSet = record.unsettled.includes(name) ? values[name]!.origin !== 'default' : name in record.settings;
    if (!isSet) config[name] = profileDefault(config as Config, name) ?? config[name];
  }
  return { config: config as Config, texts };
}

export function sharedValues({ settings, unsettled }: SettingsRecord, own: Config): SharedValues {
  const rows = settingRows.filter(({ name, onEveryNode }) => onEveryNode && !unsettled.includes(name));
  return Object.fromEntries(rows.map((row) => [row.name, settings[row.name]?.value ?? defaultOf(row, own) ?? null]));
}

/** Kubeconfigs are left out: each server may have credentials of its own. */
const comparedFiles = ['tokenAuthFile', 'encryptionProviderConfig', 'authorizationConfig'] as const;

/** The digests are too short to confirm a guessed token. */
export function fileDigests(config: Config): Fingerprints {
  const present = comparedFiles.filter((name) => existsSync(config[name]));
  return Object.fromEntries(present.map((name) => [name, digestOf(readTextFile(config[name]).trim()).slice(0, 4)]));
}

/** Returns how this server differs from its cluster in one option, with the way out. */
export function differenceIn(
  node: NodeSettings,
  row: SettingRow,
  record: SettingsRecord,
  own: OwnValue,
): string | undefined {
  const [flag, mine] = [flagOf(row), fingerprint(row, own)];
  const command = row.flagOnly
    ? ''
    : `, or run balsactl config set ${kebab(row.name)}=${row.kind === 'path' ? own.value : mine}`;
  const otherWith = (field: 'unsettled' | 'files', value: string | undefined) =>
    Object.entries(record.servers).find(
      ([, server]) => value !== undefined && (server[field][row.name] ?? value) !== value,
    );
  if (row.addsUp) return undefined;
  if (record.unsettled.includes(row.name)) {
    const [name, other] = otherWith('unsettled', mine) ?? [];
    return (
      other &&
      `${flag} is ${mine} here and ${other.unsettled[row.name]} on ${name}, and each uses its own: make them the same${command}`
    );
  }
  const used = valueInUse(node, row, record, own);
  if (isMissingFile(row, used)) return missingFile(row, used.value);
  const describe = (of: SettingValue): string =>
    row.kind === 'path' && of.value && of.text === undefined ? String(of.value) : fingerprint(row, of);
  if (own.origin === 'flag' && describe(own) !== describe(used))
    return `${flag} is ${describe(own)} here, but the cluster's value is used, ${describe(used)}: remove the option here${command}`;
  const [other] = otherWith('files', record.servers[node.own.nodeName]?.files[row.name]) ?? [];
  return other && `${flag}: ${used.value} differs from the file on ${other}: give all servers the same`;
}
