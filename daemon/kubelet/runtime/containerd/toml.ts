// containerd's configuration as data, in version 2 of its format: the one that both containerd 1.x and 2.x read.
import { own } from '../../../lib/own-keys.ts';

export type Table = Record<string, unknown>;
export type KeyPath = readonly string[];

export const cri: KeyPath = ['plugins', 'io.containerd.grpc.v1.cri'];
export const runtimesPath: KeyPath = [...cri, 'containerd', 'runtimes'];
export const defaultRuntimePath: KeyPath = [...cri, 'containerd', 'default_runtime_name'];

export const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);

export const valueAt = (table: unknown, path: KeyPath): unknown =>
  path.reduce((value, key) => (isTable(value) ? own(value, key) : undefined), table);

/** Merges tables key by key; any other value replaces the earlier one. */
export function merge(base: unknown, addition: unknown): unknown {
  if (!isTable(base) || !isTable(addition)) return addition;
  const merged = Object.entries(addition).map(([key, value]) => [key, merge(own(base, key), value)]);
  return { ...base, ...Object.fromEntries(merged) };
}

const tableWith = (path: KeyPath, value: unknown): unknown =>
  path.reduceRight((inner, key) => ({ [key]: inner }), value);

/** Also leaves out the tables that become empty. */
export function without(table: Table, [first = '', ...rest]: KeyPath): Table {
  const { [first]: value, ...others } = table;
  if (rest.length === 0) return others;
  if (!isTable(value)) return table;
  const inner = without(value, rest);
  return Object.keys(inner).length === 0 ? others : { ...table, [first]: inner };
}

type Move = readonly [from: KeyPath, to: KeyPath];

/** Version 1 names a plugin by the last word alone. */
const version1Plugins = [
  'grpc.v1.cri',
  'gc.v1.scheduler',
  'internal.v1.opt',
  'internal.v1.restart',
  'metadata.v1.bolt',
  'monitor.v1.cgroups',
  'runtime.v1.linux',
  'runtime.v2.task',
  'service.v1.diff-service',
  'service.v1.tasks-service',
  ...['btrfs', 'devmapper', 'native', 'overlayfs', 'zfs'].map((name) => `snapshotter.v1.${name}`),
];
const plugin = (name: string): KeyPath => ['plugins', `io.containerd.${name}`];
const images = plugin('cri.v1.images');
const imageMoves = (to: KeyPath, keys: readonly string[]): Move[] =>
  keys.map((key) => [
    [...images, key],
    [...to, key],
  ]);

/** The key moves of version 3 undo the `configMigration` functions of containerd 2, which overwrite the new key with the old one. */
const moves: readonly Move[] = [
  ...version1Plugins.map((name): Move => [['plugins', name.replace(/.*\./, '')], plugin(name)]),
  [plugin('cri.v1.runtime'), cri],
  [plugin('monitor.task.v1.cgroups'), plugin('monitor.v1.cgroups')],
  [plugin('monitor.container.v1.restart'), plugin('internal.v1.restart')],
  [
    [...images, 'pinned_images', 'sandbox'],
    [...cri, 'sandbox_image'],
  ],
  ...imageMoves([...cri, 'containerd'], ['snapshotter', 'disable_snapshot_annotations', 'discard_unpacked_layers']),
  ...imageMoves(cri, [
    'registry',
    'image_decryption',
    'max_concurrent_downloads',
    'image_pull_progress_timeout',
    'image_pull_with_sync_fs',
    'stats_collect_period',
  ]),
  // Version 4 has turned these tables into plugins.
  ...['debug', 'grpc', 'ttrpc', 'metrics'].map((name): Move => [plugin(`server.v1.${name}`), [name]]),
  [plugin('metrics.v1.grpc-prometheus'), ['metrics']],
  ...['address', 'tls_ca', 'tls_cert', 'tls_key', 'tls_common_name'].map(
    (key): Move => [
      [...plugin('server.v1.grpc-tcp'), key],
      ['grpc', `tcp_${key}`],
    ],
  ),
  [plugin('server.v1.grpc-tcp'), ['grpc']],
];

function move(table: Table, [from, to]: Move): Table {
  const value = valueAt(table, from);
  return value === undefined ? table : (merge(without(table, from), tableWith(to, value)) as Table);
}

/** Moves the keys of versions 1, 3 and 4 to their places in version 2. Goes by the keys, because drop-ins often state no version. */
export function toVersion2(config: Table): Table {
  let table = moves.reduce(move, without(config, ['version']));
  for (const name of Object.keys(valueAt(table, runtimesPath) ?? {}))
    table = move(table, [
      [...runtimesPath, name, 'sandboxer'],
      [...runtimesPath, name, 'sandbox_mode'],
    ]);
  const binDirs = valueAt(table, [...cri, 'cni', 'bin_dirs']);
  if (!Array.isArray(binDirs)) return table;
  const binDir = tableWith([...cri, 'cni', 'bin_dir'], binDirs.join(':'));
  return merge(without(table, [...cri, 'cni', 'bin_dirs']), binDir) as Table;
}
