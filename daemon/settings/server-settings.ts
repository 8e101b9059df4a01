import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { allChecks, optionProblems } from '../config/checks/problems.ts';
import { settingRows } from '../config/cluster-settings.ts';
import { type Config, kebab } from '../config/options.ts';
import { ConfigError } from '../config/parse.ts';
import { hasIngressPort } from '../config/parts.ts';
import type { ClusterStore } from '../external-etcd/cluster-store.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { writeSecretFile } from '../lib/replace-file.ts';
import { pollUntil } from '../lib/retry.ts';
import type { Startup } from '../lib/startup.ts';
import { isEmptyStore } from '../store/is-empty.ts';
import { type Store, StoreError } from '../store/store.ts';
import { addressConflict } from './address-conflicts.ts';
import { type NodeSettings, networkAdvice } from './node-settings.ts';
import { RestartLock } from './restart-lock.ts';
import {
  differenceIn,
  fileDigests,
  isMissingFile,
  type OwnValues,
  type Resolved,
  readOwnValue,
  resolveSettings,
  sharedValues,
} from './server-values.ts';
import {
  flagsOf,
  type ServerReport,
  type Setting,
  type SettingsRecord,
  settle,
  settleNewCluster,
  withReport,
} from './settings-record.ts';
import { replaceKey, StoreFollower } from './store-follower.ts';

const prefix = '/balsa/settings/';
const key = Buffer.from(`${prefix}cluster`);
const startRetryMs = 500;
const fileRows = settingRows.filter(({ kind }) => kind === 'path');
/** Below the data directory: the copies of the stored files. */
export const storedFilesDirectory = 'settings-files';

interface StoredSettings {
  readonly record: SettingsRecord | undefined;
  readonly modRevision: number;
}

export async function readSettings(store: Pick<Store, 'range'>): Promise<StoredSettings> {
  const [stored] = (await store.range({ key })).kvs;
  const record: SettingsRecord | undefined = stored && JSON.parse(stored.value.toString());
  if (record !== undefined && record.format !== 1)
    throw new Error(`the cluster's settings are of format ${record.format}: upgrade this server`);
  return { record, modRevision: stored?.modRevision ?? 0 };
}

export interface ServerSettingsOptions {
  readonly node: NodeSettings;
  readonly running: Pick<ClusterStore, 'store' | 'clusterId' | 'memberId'>;
  /** Throws if a server could not start with these. */
  readonly check: (settings: Resolved) => void;
  /** Returns the settings that a new cluster gets because of this host. */
  readonly newClusterSettings?: () => Promise<Readonly<Record<string, unknown>>>;
  readonly logger: Logger;
}

/** Tries what the `changed` options name outside the cluster. Rejects with ConfigError if that does not work. */
export type SettingsTrial = (settings: Resolved, changed: readonly string[]) => Promise<void>;

/** This server's own options are at fault, so its start fails. */
class OwnOptionsError extends ConfigError {}

/** A problem of another option does not block a change. */
function refuseUnusable({ config, texts }: Resolved, changed: readonly string[]): void {
  const checks = allChecks.filter(
    ({ options, severity }) => severity !== 'advise' && options.some((name) => changed.includes(name)),
  );
  // The values are not from this server's flags.
  const [problem] = optionProblems({ ...config, sources: {} }, checks, texts);
  if (problem !== undefined) throw new ConfigError(problem.message);
}

/** Reports a server's flags to the store, and has the server follow the cluster's settings. */
export class ServerSettings {
  readonly #options: ServerSettingsOptions;
  readonly #follower: StoreFollower;
  readonly #lock: RestartLock;
  #values: OwnValues;
  /** The last settings that passed the check. */
  #resolved: Resolved | undefined;
  #problems = new Map<string, string>();
  #isServing = false;
  /** The options whose stored files have a content that the components have not read yet. */
  readonly #newFiles = new Set<string>();
  /** The oldest of the cluster's servers: the record lists them in the order of their first reports. */
  #firstServer: string | undefined;
  /** The inputs of the last sync, if it left nothing to do but to poll files. A poll that finds the same ends early. */
  #idleInputs: unknown[] | undefined;

  /** Throws ConfigError for a file that cannot be read. */
  constructor(options: ServerSettingsOptions) {
    const {
      node,
      running: { store },
      logger,
    } = options;
    this.#options = options;
    this.#values = Object.fromEntries(settingRows.map((row) => [row.name, readOwnValue(node, row)]));
    this.#lock = new RestartLock(store);
    this.#follower = new StoreFollower({ store, prefix, sync: () => this.#sync(), logger });
  }

  /** Resolves when the settings are known and usable. A server that lacks a file waits for it, and stays in the quorum meanwhile. */
  async start({ signal, onWaiting }: Startup): Promise<void> {
    await pollUntil(() => this.#follower.sync(), {
      intervalMs: startRetryMs,
      signal,
      isDone: () => this.#resolved !== undefined,
      onPending: () => {
        if (this.#follower.error instanceof OwnOptionsError) throw this.#follower.error;
        onWaiting?.(`waiting for the cluster's settings: ${errorMessage(this.#follower.error)}`);
      },
    });
  }

  stop(): void {
    this.#follower.stop();
  }

  /** Tells that the API server has started. */
  serving(): void {
    this.#isServing = true;
    if (this.#lock.isHeld) this.#follower.request();
  }

  /** Rows for `balsactl status`. The store reports its own faults. */
  problems(): ComponentStatus[] {
    const { error } = this.#follower;
    const all = new Map(this.#problems);
    if (error !== undefined && !(error instanceof StoreError)) all.set('not-applied', errorMessage(error));
    return [...all].map(([name, message]) => ({
      name: `settings/${name}`,
      state: name === 'restart' ? 'waiting' : 'unhealthy',
      restarts: 0,
      message,
    }));
  }

  read(): Promise<StoredSettings> {
    return readSettings(this.#options.running.store);
  }

  /** The configuration by the settings that the store has now, which this server may not have applied yet. */
  async storedConfig(): Promise<Config> {
    const { record } = await this.read();
    return record === undefined ? this.#options.node.config : this.#resolve(record, this.#values, ConfigError).config;
  }

  clusterNameIn({ clusterName, nodeName }: Config): string {
    return clusterName || (this.#firstServer ?? nodeName);
  }

  /**
   * Stores all of the changes that `changesTo` returns, or none; undefined is the default. If somebody else changes the
   * settings meanwhile, `changesTo` is called again with the new record.
   * Throws ConfigError if this server could not start with the result, or if it claims an address that is in use.
   * `tryOut` is called once, before anything is stored, and may refuse the result too.
   */
  async change(
    changesTo: (stored: SettingsRecord) => ReadonlyMap<string, Setting | undefined>,
    tryOut?: SettingsTrial,
  ): Promise<void> {
    let trial: Promise<void> | undefined;
    for (;;) {
      const { record: stored, modRevision } = await this.read();
      if (stored === undefined) throw new ConfigError('no settings are stored yet: see balsactl status');
      const changes = changesTo(stored);
      const record = structuredClone(stored);
      for (const [name, setting] of changes) settle(record, name, setting);
      await this.#checkEdit(stored, record, ConfigError);
      const resolved = this.#resolve(record, this.#values, ConfigError);
      refuseUnusable(resolved, [...changes.keys()]);
      trial ??= tryOut?.(resolved, [...changes.keys()]);
      await trial;
      if (await this.#write(record, modRevision)) return this.#follower.sync();
    }
  }

  /** The parts that somebody has disabled for the whole cluster, as the store says now. */
  async partsToDelete(): Promise<readonly string[]> {
    const setting = (await this.read()).record?.settings['disable'];
    return setting === undefined || setting.origin === 'inherited' ? [] : (setting.value as string[]);
  }

  #write(record: SettingsRecord, modRevision: number): Promise<boolean> {
    return replaceKey(this.#options.running.store, key, modRevision, Buffer.from(JSON.stringify(record)));
  }

  #resolve(record: SettingsRecord, values: OwnValues, Failure: typeof ConfigError): Resolved {
    try {
      const resolved = resolveSettings(this.#options.node, record, values);
      if (!isDeepStrictEqual(resolved, this.#resolved)) this.#options.check(resolved);
      return resolved;
    } catch (error) {
      throw new Failure(errorMessage(error));
    }
  }

  async #checkEdit(
    stored: SettingsRecord | undefined,
    record: SettingsRecord,
    Failure: typeof ConfigError,
  ): Promise<void> {
    const { config } = this.#resolve(record, this.#values, Failure);
    const conflict = await addressConflict(this.#options.running.store, config, stored, record);
    if (conflict !== undefined) throw new Failure(conflict);
  }

  #report(): ServerReport {
    const { node, running } = this.#options;
    return {
      name: node.own.nodeName,
      clusterId: String(running.clusterId),
      memberId: String(running.memberId),
      values: this.#values,
      lastFlags: node.remembered.flags,
      hasIngressPort: hasIngressPort(node.own),
      isInCloud: node.own.cloudProvider === 'external',
      bindsAgents: true,
      sendsMail: true,
      keepsNewerFields: true,
      files: fileDigests(node.wanted),
      fits: (row, setting) =>
        !isMissingFile(row, setting) && !(row.name === 'apiAddress' && setting.value === node.own.nodeIp),
    };
  }

  /** The state of this server that a sync depends on. */
  #localInputs(): unknown[] {
    const { wanted, restart } = this.#options.node;
    const files = fileRows.map(({ name }) => {
      const path = String(wanted[name] ?? '');
      const isCopy = this.#resolved?.texts[name] !== undefined;
      return path !== '' && existsSync(path) && (!isCopy || readFileSync(path, 'utf8'));
    });
    return [this.#values, restart, files, fileDigests(wanted)];
  }

  async #sync(): Promise<boolean> {
    const { node, running, logger } = this.#options;
    if (this.#isServing) await this.#lock.release();
    const problems = this.#reloadFiles();
    const { record: stored, modRevision } = await this.read();
    const members = (await running.store.members()).map(({ name }) => name);
    const inputs = [modRevision, members, this.#localInputs()];
    if (problems.size === 0 && isDeepStrictEqual(inputs, this.#idleInputs)) return true;
    this.#idleInputs = undefined;
    const record = withReport(stored, this.#report(), members);
    if (stored === undefined && (await isEmptyStore(running.store)))
      settleNewCluster(record, node.own.nodeName, (await this.#options.newClusterSettings?.()) ?? {});
    const isEdit = !isDeepStrictEqual(record.settings, stored?.settings);
    if (isEdit) await this.#checkEdit(stored, record, OwnOptionsError);
    let isStored = true;
    try {
      if (!isDeepStrictEqual(record, stored) && !(await this.#write(record, modRevision))) return await this.#sync();
    } catch (error) {
      // A server must start on a full store: only its API can free space.
      if (!(error instanceof StoreError && ['no_space', 'corrupt'].includes(error.code))) throw error;
      isStored = false;
    }
    if (isStored) node.remember(sharedValues(record, node.own), flagsOf(this.#values));
    this.#firstServer = Object.keys(record.servers)[0];
    this.#want(record);

    for (const row of settingRows) {
      const difference = differenceIn(node, row, record, this.#values[row.name]!);
      if (difference !== undefined) problems.set(kebab(row.name), difference);
    }
    if (node.changesNetwork && node.restart !== undefined) problems.set('network', networkAdvice);
    for (const [name, problem] of problems) if (this.#problems.get(name) !== problem) logger.warn(problem);
    const holder = await this.#restartInTurn();
    if (holder !== undefined)
      problems.set(
        'restart',
        `the new settings apply here once ${holder} serves with them; if this lasts, see its log, or undo the change with balsactl config`,
      );
    this.#problems = problems;
    // The removal of a server changes no key here.
    const awaitsReport = record.unsettled.length > 0 && members.length > Object.keys(record.servers).length;
    const watchesFiles =
      settingRows.some(({ name, reloads }) => reloads && node.own[name]) ||
      Object.keys(fileDigests(node.wanted)).length > 0;
    if (!isStored || problems.size > 0 || awaitsReport || this.#lock.isHeld) return true;
    if (watchesFiles && isDeepStrictEqual(inputs, [modRevision, members, this.#localInputs()]))
      this.#idleInputs = inputs;
    return watchesFiles;
  }

  /** Reads this server's files again that need no restart. One that is invalid changes nothing, and is returned as a problem. */
  #reloadFiles(): Map<string, string> {
    const { node, check } = this.#options;
    const problems = new Map<string, string>();
    const resolved = this.#resolved;
    if (resolved === undefined) return problems;
    for (const row of settingRows.filter(({ reloads }) => reloads))
      try {
        const own = readOwnValue(node, row);
        if (own.text === undefined || own.text === this.#values[row.name]!.text) continue;
        check({
          config: { ...resolved.config, [row.name]: own.value },
          texts: { ...resolved.texts, [row.name]: own.text },
        });
        this.#values = { ...this.#values, [row.name]: own };
      } catch (error) {
        problems.set(kebab(row.name), `the changed file is not used: ${errorMessage(error)}`);
      }
    return problems;
  }

  #want(record: SettingsRecord): void {
    const { node } = this.#options;
    let resolved: Resolved;
    try {
      resolved = this.#resolve(record, this.#values, ConfigError);
    } catch (error) {
      if (this.#resolved === undefined)
        this.#resolve(withReport(undefined, this.#report(), []), this.#values, OwnOptionsError);
      throw error;
    }
    const copies: Record<string, string> = {};
    for (const { name, reloads, secret } of settingRows) {
      const text = resolved.texts[name];
      const copy = join(node.own.dataDir, storedFilesDirectory, kebab(name));
      if (text === undefined) {
        if (secret && node.config[name] !== copy) rmSync(copy, { force: true });
        continue;
      }
      copies[name] = copy;
      if (existsSync(copy) && readFileSync(copy, 'utf8') === text) continue;
      writeSecretFile(copy, text);
      if (!reloads && node.restart !== undefined) this.#newFiles.add(name);
    }
    node.wanted = { ...resolved.config, ...copies } as Config;
    this.#resolved = resolved;
  }

  /** Returns the server that this one waits for. */
  async #restartInTurn(): Promise<string | undefined> {
    const { node } = this.#options;
    const changes = [...new Set([...node.changes(), ...this.#newFiles])];
    // Such a change takes no API server down, so the servers need not take turns.
    const isApplied = changes.length > 0 && node.applyInPlace?.(changes) === true;
    if (isApplied) {
      this.#newFiles.clear();
      // The next sync removes the copy of a secret file that is no longer in use.
      this.#follower.request();
    }

    const isDue = node.restart !== undefined && changes.length > 0 && !isApplied;
    if (!isDue && !this.#lock.isHeld) return undefined;
    const holder = await this.#lock.hold(node.own.nodeName);
    if (!isDue) return undefined;
    if (holder !== undefined && this.#isServing) return holder;
    this.#newFiles.clear();
    this.#isServing = false;
    node.restart?.();
    return undefined;
  }
}
