import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { defaultOf, fingerprint, flagOf, type SettingRow, settingRows } from '../config/cluster-settings.ts';
import type { Config } from '../config/options.ts';
import { isDisabled } from '../config/parts.ts';
import { restoredOptionsName } from '../config/restored-options.ts';
import { writeStateFile } from '../data-directory/state-file.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { isDiskFull } from '../lib/replace-file.ts';
import type { Fingerprints } from './settings-record.ts';

/** The settled values of the options that every node keeps; null for one without a value. */
export type SharedValues = Readonly<Record<string, unknown>>;

interface Remembered {
  readonly format: 1;
  readonly values: SharedValues;
  /** The fingerprints of a server's flags, if it has reported them to the store. */
  readonly flags?: Fingerprints;
}

export const rememberedSettingsName = 'settings.json';

export function readRememberedSettings(dataDir: string): Remembered {
  const file = join(dataDir, rememberedSettingsName);
  if (!existsSync(file)) return { format: 1, values: {} };
  try {
    const remembered = JSON.parse(readFileSync(file, 'utf8')) as Remembered;
    if (remembered.format !== 1 || !remembered.values) throw new Error('it is not of format 1');
    return remembered;
  } catch (error) {
    throw new Error(`${file}: ${errorMessage(error)}; remove it, and the node gets the settings from its cluster`);
  }
}

export function rememberJoinSettings(dataDir: string, json: string): void {
  const remembered: Remembered = { format: 1, values: JSON.parse(json || '{}') };
  writeStateFile(join(dataDir, rememberedSettingsName), remembered);
}

/** A node's own options, what it remembers of the cluster's, and the configuration that its components run with. */
export class NodeSettings {
  /** From this node's flags and its join alone. */
  readonly own: Config;
  /** `apply` changes it in place. */
  readonly config: Config;
  /** The configuration that is to replace `config`. */
  wanted: Config;
  /** Restarts the components that use the settings. Set while they run. */
  restart: (() => void) | undefined;
  /** Applies changes of these options while the API server and the kubelet run on. Returns false if they need `restart`. */
  applyInPlace: ((changes: readonly string[]) => boolean) | undefined;
  readonly #hasJoined: boolean;
  readonly #logger: Logger;
  #remembered: Remembered;

  constructor(own: Config, hasJoined: boolean, logger: Logger) {
    this.own = own;
    this.#hasJoined = hasJoined;
    this.#logger = logger;
    this.#remembered = readRememberedSettings(own.dataDir);
    this.wanted = this.#fromMemory();
    this.config = { ...this.wanted };
  }

  get remembered(): Remembered {
    return this.#remembered;
  }

  /** A change of the pod network cuts running pods off, so it waits for the next start of balsad. */
  get changesNetwork(): boolean {
    return this.own.role.includes('agent') && isDisabled(this.wanted, 'network') !== isDisabled(this.config, 'network');
  }

  /** Whether the user has given this node the option. */
  hasFlag({ name, ofFirstServer }: SettingRow): boolean {
    return this.own.sources?.[name]?.startsWith(restoredOptionsName) === false && !(ofFirstServer && this.#hasJoined);
  }

  /** Returns the cluster's value as this node uses it. */
  withOwnItems(row: SettingRow, value: unknown): unknown {
    return row.addsUp && this.hasFlag(row) ? [...new Set([value, this.own[row.name]].flat())] : value;
  }

  /** Describes the flags of an agent that replace a value of the cluster's. Undefined if there are none. */
  overrides(): string | undefined {
    const { own } = this;
    if (own.role.includes('server')) return undefined;
    const { values } = this.#remembered;
    const differences = settingRows
      .filter((row) => Object.hasOwn(values, row.name) && this.hasFlag(row) && !row.addsUp)
      .flatMap((row) => {
        const here = fingerprint(row, { value: own[row.name] });
        const shared = fingerprint(row, { value: values[row.name] ?? defaultOf(row, own) });
        return here === shared ? [] : `${flagOf(row)} is ${here} here and ${shared} in the cluster`;
      });
    return differences.join('; ') || undefined;
  }

  /** The names of the options that `apply` would change. */
  changes(): string[] {
    const next = this.#applicable();
    const differs = (row: SettingRow): boolean =>
      row.unordered
        ? fingerprint(row, { value: next[row.name] }) !== fingerprint(row, { value: this.config[row.name] })
        : !isDeepStrictEqual(next[row.name], this.config[row.name]);
    const derived = (['serversHaveIngressPort', 'serversAreInCloud'] as const).filter(
      (name) => next[name] !== this.config[name],
    );
    return [...settingRows.filter(differs).map(({ name }) => name), ...derived];
  }

  apply(): void {
    Object.assign(this.config, this.#applicable());
  }

  remember(values: SharedValues, flags?: Fingerprints): void {
    const next: Remembered = { format: 1, values, ...(flags && { flags }) };
    if (isDeepStrictEqual(next, this.#remembered)) return;
    try {
      writeStateFile(join(this.own.dataDir, rememberedSettingsName), next);
    } catch (err) {
      if (!isDiskFull(err)) throw err;
      this.#logger.warn({ err }, "the disk is full: the cluster's settings are not saved for the next start");
    }
    this.#remembered = next;
  }

  /** On an agent, applies the settings that a server has sent. */
  follow(values: SharedValues): void {
    if (isDeepStrictEqual(values, this.#remembered.values)) return;
    this.remember(values);
    this.wanted = this.#fromMemory();
    if (this.changesNetwork) this.#logger.warn(networkAdvice);
    const changes = this.changes();
    if (changes.length > 0 && !this.applyInPlace?.(changes)) this.restart?.();
  }

  #applicable(): Config {
    if (!this.changesNetwork) return this.wanted;
    const others = (this.wanted.disable ?? []).filter((part) => part !== 'network');
    return { ...this.wanted, disable: isDisabled(this.config, 'network') ? [...others, 'network'] : others };
  }

  /** An agent's flag holds for that agent. A server expects a flag that was edited to become the cluster's value. */
  #fromMemory(): Config {
    const { own } = this;
    const { values, flags } = this.#remembered;
    const valueFor = (row: SettingRow): unknown => {
      const flag = this.hasFlag(row) ? fingerprint(row, { value: own[row.name] }) : undefined;
      const wins = !own.role.includes('server') || (flags !== undefined && flag !== flags[row.name]);
      if (flag !== undefined && wins) return own[row.name];
      return this.withOwnItems(row, values[row.name] ?? defaultOf(row, own));
    };
    const known = settingRows.filter(({ name, onEveryNode }) => onEveryNode && Object.hasOwn(values, name));
    return { ...own, ...Object.fromEntries(known.map((row) => [row.name, valueFor(row)])) };
  }
}

export const networkAdvice =
  "the cluster's --disable network has changed: restart balsad here to change this node's pod network";
