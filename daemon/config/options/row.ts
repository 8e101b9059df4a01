/** How a value is written on the command line, in the environment and in the configuration file. */
export type OptionKind =
  | 'string'
  | 'path'
  | 'port'
  | 'integer'
  | 'number'
  | 'list'
  | 'map'
  | 'boolean'
  | 'duration'
  | 'ip'
  | 'cidrs'
  | 'port-range'
  | 'choice';

export interface OptionRow {
  readonly name: string;
  /** Whether the option describes one machine, or has one value for the whole cluster. Secrets are marked in `cluster-settings.ts`. */
  readonly scope: 'node' | 'cluster';
  readonly kind: OptionKind;
  /** The default. Absent: the option is unset, or detected at start (`host-facts.ts`) as `help` describes. */
  readonly fallback?: string | number | boolean | readonly string[];
  readonly choices?: readonly string[];
  /** For a list, whose repeated flags otherwise add up: whether a further flag replaces these earlier items. */
  readonly isReplaced?: (earlier: readonly string[]) => boolean;
  /** For a list of `key=value`: a key has one value, as in a map. */
  readonly keyed?: boolean;
  /** For a boolean: the flag alone means true. */
  readonly isSwitch?: boolean;
  /** Shown by `--help` and in the manual. Ends in `(default: ...)` if the default is detected. */
  readonly help: string;
}

/** Options by the title of their section in the manual. */
export type OptionGroups = Readonly<Record<string, readonly OptionRow[]>>;
