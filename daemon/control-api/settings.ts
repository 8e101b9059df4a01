import { isAbsolute } from 'node:path';
import type {
  ListSettingsResponse,
  OptionValue,
  SettingChange,
} from '../../proto/generated/balsa/control/v1/settings.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { profileDefault } from '../config/cis-profile.ts';
import {
  defaultOf,
  fileValue,
  findOption,
  flagOf,
  formatValue,
  rowsWithTraits,
  type SettingRow,
  type SettingValue,
  shownValue,
} from '../config/cluster-settings.ts';
import { type ListOperator, splitOperator, withEntries, withoutEntries } from '../config/list-edits.ts';
import { type Config, kebab } from '../config/options.ts';
import { ConfigError, parseOption } from '../config/parse.ts';
import type { ServerSettings, SettingsTrial } from '../settings/server-settings.ts';
import { isMissingFile } from '../settings/server-values.ts';
import { type Setting, type SettingsRecord, settle } from '../settings/settings-record.ts';

const origins = {
  flag: 'option of',
  command: 'balsactl config set, by',
  inherited: 'join or restore of',
  creation: 'creation of the cluster on',
} as const;

function describe(
  row: SettingRow,
  record: SettingsRecord | undefined,
  config: Config,
): Omit<OptionValue, 'name' | 'scope'> {
  const shown = row.secret ? shownValue : formatValue;
  const own = shown(row, config[row.name]);
  if (row.scope === 'node')
    return { value: shownValue(row, config[row.name]), source: config.sources?.[row.name] ?? 'default' };
  if (row.kind === 'cidrs') return { value: own, source: 'creation of the cluster' };
  if (record === undefined || record.unsettled.includes(row.name))
    return { value: own, source: `${config.nodeName} alone: the servers differ, or not all are upgraded` };
  const setting = record.settings[row.name];
  const ofProfile = profileDefault({ profile: record.settings['profile']?.value as Config['profile'] }, row.name);
  if (setting === undefined && ofProfile !== undefined)
    return { value: formatValue(row, ofProfile), source: 'profile' };
  if (setting === undefined) return { value: formatValue(row, defaultOf(row, config)), source: 'default' };
  return {
    value: shown(row, setting.value),
    source: `${origins[setting.origin]} ${setting.setBy}`,
    text: row.secret ? undefined : setting.text,
  };
}

export async function listSettings(settings: ServerSettings, config: Config): Promise<ListSettingsResponse> {
  const { record } = await settings.read();
  const options = rowsWithTraits.map((row) => ({
    name: kebab(row.name),
    scope: row.scope,
    ...describe(row, record, config),
  }));
  return { server: config.nodeName, options };
}

function changeableOption(name: string): SettingRow {
  const row = findOption(name);
  if (row === undefined) throw new ConfigError(`unknown option ${JSON.stringify(name)}: balsactl config lists them`);
  const flag = flagOf(row);
  if (row.scope === 'node') throw new ConfigError(`${flag} is a node's option: give it to balsad on that node`);
  if (row.flagOnly !== undefined) throw new ConfigError(`${flag} is set only by balsad's option: ${row.flagOnly}`);
  return row;
}

/** Returns undefined for the default. */
function readValue(row: SettingRow, { value: written, text }: SettingChange): SettingValue | undefined {
  const flag = flagOf(row);
  if (written === undefined || (written === '' && row.kind === 'ip')) return undefined;
  if (row.kind === 'path' && written !== '' && !isAbsolute(written))
    throw new ConfigError(`${flag}: give an absolute path`);
  const parsed = parseOption(row, flag, written);
  const value = row.file === 'stored' && text !== undefined ? fileValue(row, written, text) : { value: parsed };
  if (isMissingFile(row, value))
    throw new ConfigError(`${flag}: this file is not stored: copy ${written} to every server first`);
  return value;
}

function editList(row: SettingRow, operator: ListOperator, written: string, record: SettingsRecord): SettingValue {
  const [flag, name] = [flagOf(row), kebab(row.name)];
  if (row.kind !== 'list') throw new ConfigError(`${flag} is not a list, so ${operator}= does not apply: use ${name}=`);
  if (record.unsettled.includes(row.name))
    throw new ConfigError(`${flag}: the servers do not share one list yet: set the whole list with ${name}=`);

  const entries = parseOption(row, flag, written) as string[];
  if (entries.length === 0) throw new ConfigError(`${flag}: name an entry after ${operator}=`);

  const list = (record.settings[row.name]?.value ?? row.fallback ?? []) as readonly string[];
  return { value: operator === '+' ? withEntries(row, list, entries) : withoutEntries(row, list, entries) };
}

/** Returns the new setting of each changed option. An edit of a list builds on the changes before it. */
function readChanges(
  changes: readonly SettingChange[],
  stored: SettingsRecord,
  setBy: string,
): Map<string, Setting | undefined> {
  const record = structuredClone(stored);
  const settings = new Map<string, Setting | undefined>();
  for (const change of changes) {
    const { option, operator } = splitOperator(change.name);
    const row = changeableOption(option);
    const value = operator === undefined ? readValue(row, change) : editList(row, operator, change.value ?? '', record);
    const setting: Setting | undefined = value && { ...value, origin: 'command', setBy };
    settle(record, row.name, setting);
    settings.set(row.name, setting);
  }
  return settings;
}

export async function changeSettings(
  settings: ServerSettings,
  changes: readonly SettingChange[],
  user: string,
  tryOut?: SettingsTrial,
): Promise<void> {
  try {
    await settings.change((stored) => readChanges(changes, stored, user), tryOut);
  } catch (error) {
    throw error instanceof ConfigError ? apiError('BadRequest', error.message) : error;
  }
}
