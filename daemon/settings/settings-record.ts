// The cluster's settings as the store holds them, and the rule by which the servers' flags change them.
import { fingerprint, type SettingRow, type SettingValue, settingRows } from '../config/cluster-settings.ts';

export interface Setting extends SettingValue {
  /** `inherited`: a server had it from a join or a restore when the settings were first stored. */
  readonly origin: 'flag' | 'command' | 'inherited' | 'creation';
  /** The name of a server or a user. */
  readonly setBy: string;
}

/** By the name of the option. */
export type Fingerprints = Readonly<Record<string, string>>;

export interface ServerRecord {
  /** A restore or reset changes the first, and a new join the second. */
  readonly clusterId: string;
  readonly memberId: string;
  readonly flags: Fingerprints;
  /** The fingerprints of this server's values of the options on which the servers do not yet agree. */
  readonly unsettled: Fingerprints;
  /** The two node options that the leader needs to know. */
  readonly hasIngressPort: boolean;
  readonly isInCloud: boolean;
  /** compat(0.6.0): Such a server takes one without these two flags for an older release. */
  readonly bindsAgents?: true;
  readonly sendsMail?: true;
  /** compat(0.6.0): Such a server replaces its record when it starts, and so removes this flag. */
  readonly keepsNewerFields?: true;
  /** Short digests of its files that are not stored. */
  readonly files: Fingerprints;
}

export interface SettingsRecord {
  readonly format: 1;
  /** An option that is absent has its default. */
  readonly settings: Record<string, Setting>;
  readonly servers: Record<string, ServerRecord>;
  /** After an upgrade, each server keeps its own value of these options, until all agree or somebody sets one. */
  unsettled: string[];
}

/** A server's value of an option, were it alone. */
export interface OwnValue extends SettingValue {
  readonly origin: 'flag' | 'inherited' | 'default';
}

export interface ServerReport extends Omit<ServerRecord, 'flags' | 'unsettled'> {
  readonly name: string;
  readonly values: Readonly<Record<string, OwnValue>>;
  /** The flags of its last run, as its disk has them: those of an old disk image are no edit. */
  readonly lastFlags: Fingerprints | undefined;
  /** Whether a restored setting can be used on this host. */
  readonly fits: (row: SettingRow, setting: Setting) => boolean;
}

const fingerprints = (values: ServerReport['values'], wanted: (name: string) => boolean): Fingerprints =>
  Object.fromEntries(
    settingRows.filter(({ name }) => wanted(name)).map((row) => [row.name, fingerprint(row, values[row.name]!)]),
  );

export const flagsOf = (values: ServerReport['values']): Fingerprints =>
  fingerprints(values, (name) => values[name]!.origin === 'flag');

/** Sets an option for the whole cluster; undefined is its default. */
export function settle(record: SettingsRecord, name: string, setting: Setting | undefined): void {
  if (setting === undefined) delete record.settings[name];
  else record.settings[name] = setting;
  record.unsettled = record.unsettled.filter((each) => each !== name);
}

/** Sets the options that a new cluster begins with, unless its first server has a flag for them. `ofHost` has those that depend on that server's host. */
export function settleNewCluster(
  record: SettingsRecord,
  server: string,
  ofHost: Readonly<Record<string, unknown>>,
): void {
  for (const { name, inNewCluster } of settingRows) {
    const value = ofHost[name] ?? inNewCluster;
    if (value !== undefined && record.settings[name] === undefined)
      settle(record, name, { value, origin: 'creation', setBy: server });
  }
}

/** Returns the record after a server has reported its flags. `members`: the names of the cluster's servers. */
export function withReport(
  stored: SettingsRecord | undefined,
  report: ServerReport,
  members: readonly string[],
): SettingsRecord {
  const { name: server, values, lastFlags, fits, ...facts } = report;
  const record = structuredClone(stored) ?? {
    format: 1,
    settings: {},
    servers: {},
    unsettled: settingRows.map(({ name }) => name),
  };
  const servers = new Map(Object.entries(record.servers).filter(([name]) => name === server || members.includes(name)));
  const before = servers.get(server);
  const others = members.filter((name) => name !== server).map((name) => servers.get(name));
  const isKnown = before?.clusterId === facts.clusterId && before.memberId === facts.memberId;
  const isRestored = stored !== undefined && !isKnown && !others.some((other) => other?.clusterId === facts.clusterId);
  const flags = flagsOf(values);

  for (const row of settingRows) {
    const { name } = row;
    const { origin, ...value } = values[name]!;
    const own = origin === 'default' ? undefined : { ...value, origin, setBy: server };
    const [flag, previous, setting] = [flags[name], before?.flags[name], record.settings[name]];
    const current = setting && fingerprint(row, setting);
    const isEdited = isKnown && flag !== previous && (others.length === 0 || flag !== (lastFlags ?? flags)[name]);
    if (flag !== undefined && (isEdited || (isRestored && flag !== previous))) settle(record, name, own);
    else if (record.unsettled.includes(name)) {
      if (others.every((other) => other?.unsettled[name] === fingerprint(row, value))) settle(record, name, own);
    } else if (setting === undefined) continue;
    else if (flag === current) {
      // The flag confirms an inherited value, or names the same file at another path.
      if (setting.origin === 'inherited' || (setting.origin === 'flag' && setting.setBy === server))
        settle(record, name, own);
    } else if (isRestored && !fits(row, setting)) settle(record, name, undefined);
    else if (isEdited && previous === current && setting.origin !== 'command') {
      const [keeper] = [...servers].find(([other, { flags }]) => other !== server && flags[name] === current) ?? [];
      settle(record, name, keeper === undefined ? undefined : { ...setting, setBy: keeper });
    }
  }
  servers.set(server, { ...facts, flags, unsettled: fingerprints(values, (name) => record.unsettled.includes(name)) });
  return { ...record, servers: Object.fromEntries(servers) };
}
