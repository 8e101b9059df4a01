import { resolve } from 'node:path';
import { type Part, partNames } from '../../daemon/config/parts.ts';
import { checkFields, type FieldRule, text } from './fields.ts';

export interface NodeOptions {
  /** Default: `node-1`, `node-2` and so on. */
  readonly name?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** Default: 32. */
  readonly cpus?: number;
  /** A quantity. Default: `128Gi`. */
  readonly memory?: string;
  /** Default: 110. */
  readonly maxPods?: number;
}

export interface ClusterOptions {
  /** How many simulated nodes, or what each is like. Default: 1. */
  readonly nodes?: number | readonly NodeOptions[];
  /** Options of the API server and the controllers, named as in balsad's configuration file. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** Built-in parts to leave out, as for `--disable`, such as `controllers` and `scheduler`. */
  readonly disable?: readonly Part[];
  /** A directory of plugins, as for `--plugin-dir`. The start fails if one does not load. */
  readonly pluginDir?: string;
}

/** Each node has an address in one /24, and a /24 for its pods. */
const maxNodes = 250;

const isMap = (value: unknown): value is object => typeof value === 'object' && value !== null && !Array.isArray(value);
const isWhole = (value: unknown, least: number, most: number): boolean =>
  Number.isInteger(value) && Number(value) >= least && Number(value) <= most;

const clusterFields: Record<keyof ClusterOptions, FieldRule> = {
  nodes: {
    expected: `a number from 0 to ${maxNodes}, or a list of as many nodes`,
    accepts: (value) => isWhole(Array.isArray(value) ? value.length : value, 0, maxNodes),
  },
  config: { expected: 'an object', accepts: isMap },
  pluginDir: text,
  disable: {
    expected: `a list with some of ${partNames.join(', ')}`,
    accepts: (value) => Array.isArray(value) && value.every((part) => partNames.includes(part)),
  },
};

const nodeFields: Record<keyof NodeOptions, FieldRule> = {
  name: text,
  labels: {
    expected: 'an object of strings',
    accepts: (value) => isMap(value) && Object.values(value).every(text.accepts),
  },
  cpus: { expected: 'a whole number above 0', accepts: (value) => isWhole(value, 1, 1e6) },
  memory: {
    expected: 'a size such as 8Gi',
    accepts: (value) => typeof value === 'string' && /^[1-9]\d*(\.\d+)?[MGT]i?$/.test(value),
  },
  maxPods: { expected: 'a number from 1 to 250', accepts: (value) => isWhole(value, 1, 250) },
};

export interface CheckedOptions {
  readonly nodes: readonly Required<NodeOptions>[];
  readonly config: Readonly<Record<string, unknown>>;
}

/** Returns the options with their defaults. Throws a TypeError that names the one that is wrong. */
export function checkOptions(options: ClusterOptions): CheckedOptions {
  const { nodes = 1, config = {}, pluginDir, disable } = checkFields<ClusterOptions>(options, clusterFields, 'options');
  const each = (typeof nodes === 'number' ? Array.from({ length: nodes }, () => ({})) : nodes).map((node, index) => {
    const given = checkFields<NodeOptions>(node, nodeFields, `nodes[${index}]`);
    const { name = `node-${index + 1}`, labels = {}, cpus = 32, memory = '128Gi', maxPods = 110 } = given;
    return { name, labels, cpus, memory, maxPods };
  });
  const twice = each.find(({ name }, index) => each.findIndex((other) => other.name === name) !== index);
  if (twice !== undefined) throw new TypeError(`nodes: two are named ${JSON.stringify(twice.name)}`);
  if (disable !== undefined && config['disable'] !== undefined)
    throw new TypeError('options: give either disable or config.disable');
  const plugins = pluginDir === undefined ? {} : { pluginDir: resolve(pluginDir) };
  return { nodes: each, config: { ...config, ...plugins, ...(disable && { disable }) } };
}
