import { isAbsolute } from 'node:path';
import type {
  ListSettingsResponse,
  OptionValue,
  SettingChange,
} from '../../../proto/generated/balsa/control/v1/settings.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import { profileDefault } from '../../config/cis-profile.ts';
import {
  defaultOf,
  fileValue,
  findOption,
  flagOf,
  formatValue,
  rowsWithTraits,
  type SettingRow,
  shownValue,
} from '../../config/cluster-settings.ts';
import { type Config, kebab } from '../../config/options.ts';
import { ConfigError, parseOption } from '../../config/parse.ts';
import type { ServerSettings } from '../settings/server-settings.ts';
import { isMissingFile } from '../settings/server-values.ts';
import type { Setting, SettingsRecord } from '../settings/settings-record.ts';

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

function readChange({ name, value: written, text }: SettingChange, setBy: string): [string, Setting | undefined] {
  const row = findOption(name);
  if (row === undefined) throw new ConfigError(`unknown option ${JSON.stringify(name)}: balsactl config lists them`);
  const flag = flagOf(row);
  if (row.scope === 'node') throw new ConfigError(`${flag} is a node's option: give it to balsad on that node`);
  if (row.flagOnly !== undefined) throw new ConfigError(`${flag} is set only by balsad's option: ${row.flagOnly}`);
  if (written === undefined || (written === '' && row.kind === 'ip')) return [row.name, undefined];
  if (row.kind === 'path' && written !== '' && !isAbsolute(written))
    throw new ConfigError(`${flag}: give an absolute path`);
  const parsed = parseOption(row, flag, written);
  const value = row.file === 'stored' && text !== undefined ? fileValue(row, written, text) : { value: parsed };
  if (isMissingFile(row, value))
    throw new ConfigError(`${flag}: this file is not stored: copy ${written} to every server first`);
  return [row.name, { ...value, origin: 'command', setBy }];
}

export async function changeSettings(
  settings: ServerSettings,
  changes: readonly SettingChange[],
  user: string,
): Promise<void> {
  try {
    await settings.change(new Map(changes.map((change) => readChange(change, user))));
  } catch (error) {
    throw error instanceof ConfigError ? apiError('BadRequest', error.message) : error;
  }
}
