// Users' additions to containerd's configuration. They are merged here, because `imports` of containerd 1.x replaces a plug-in's whole section.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { own } from '../../../lib/own-keys.ts';
import { isInstalled } from '../../../lib/program-path.ts';
import { replaceFile } from '../../../lib/replace-file.ts';
import {
  cri,
  defaultRuntimePath,
  type KeyPath,
  merge,
  runtimesPath,
  type Table,
  toVersion2,
  valueAt,
  without,
} from './toml.ts';

/** The text of each file by its name, in the order of merging. */
export type DropIns = Readonly<Record<string, string>>;

const versions: readonly unknown[] = [undefined, 1n, 2n, 3n, 4n];

/** The settings that balsad relies on. A drop-in may repeat them, but not change them. */
const reserved: readonly (readonly [path: KeyPath, advice: string])[] = [
  [['root'], 'use --data-dir, or mount a disk on that directory'],
  [['state'], 'use --run-dir'],
  [['grpc', 'address'], 'use --run-dir'],
  [['imports'], 'link those files into this directory'],
  [['required_plugins'], 'leave it out'],
  [[...cri, 'sandbox_image'], 'leave it out'],
  [[...cri, 'cni', 'bin_dir'], 'use --cni-bin-dir'],
  [[...cri, 'cni', 'conf_dir'], 'use --disable network and --external-cni-conf-dir'],
  [[...cri, 'containerd', 'snapshotter'], 'use --snapshotter'],
  [[...runtimesPath, 'runc', 'options', 'SystemdCgroup'], 'leave it out'],
];

/** A fault whose message begins with the name of its file. */
class DropInError extends Error {}

/** Gives runc-like runtimes the kubelet's cgroup driver. Throws if the default one could start no pod. */
function completeRuntimes(config: unknown): void {
  const runtimes = valueAt(config, runtimesPath) as Record<string, Table>;
  const driver = { SystemdCgroup: valueAt(runtimes, ['runc', 'options', 'SystemdCgroup']) };
  for (const runtime of Object.values(runtimes))
    if (runtime['runtime_type'] === 'io.containerd.runc.v2')
      runtime['options'] = merge(driver, runtime['options'] ?? {});
  const name = String(valueAt(config, defaultRuntimePath));
  const runtime = own(runtimes, name);
  if (runtime === undefined) throw unknownRuntime(name, Object.keys(runtimes));
  const shim = String(runtime['runtime_type']).replace(/^[^/]*\.([^.]+)\.([^.]+)$/, 'containerd-shim-$1-$2');
  for (const program of [runtime['runtime_path'] || shim, valueAt(runtime, ['options', 'BinaryName'])])
    if (program && !isInstalled(String(program)))
      throw new Error(`the default runtime ${name} needs ${program}, which is not installed`);
}

export const unknownRuntime = (name: string, known: readonly string[]): Error =>
  new Error(
    `the default runtime ${name}, from --default-runtime or a drop-in, is not one of ${known.join(', ')}: install it, or define it in a drop-in file of containerd`,
  );

/** Returns each file's settings in version 2. */
export async function parseDropIns(dropIns: DropIns): Promise<[name: string, settings: Table][]> {
  if (Object.keys(dropIns).length === 0) return [];
  const { parse, TomlError } = await import('smol-toml');
  return Object.entries(dropIns).map(([name, text]) => {
    try {
      const table = parse(text, { integersAsBigInt: true });
      if (!versions.includes(table['version'])) throw new DropInError(`${name}: version must be 1, 2, 3 or 4`);
      return [name, toVersion2(table)];
    } catch (error) {
      if (!(error instanceof TomlError)) throw error;
      // Further lines quote the file, which may hold passwords.
      throw new DropInError(`${name}: line ${error.line}: ${error.message.split('\n')[0]}`);
    }
  });
}

/** The default runtime stays that of `baseText`, for which default-runtime.ts has read the drop-ins. */
export async function mergeDropIns(baseText: string, dropIns: DropIns): Promise<string> {
  const { parse, stringify } = await import('smol-toml');
  const base = parse(baseText, { integersAsBigInt: true });
  let config: unknown = base;
  for (const [name, settings] of await parseDropIns(dropIns)) {
    config = merge(config, without(settings, defaultRuntimePath));
    const [path, advice] =
      reserved.find(([path]) => !isDeepStrictEqual(valueAt(config, path), valueAt(base, path))) ?? [];
    if (path !== undefined) throw new DropInError(`${name}: ${path.at(-1)} cannot be set here: ${advice}`);
  }
  completeRuntimes(config);
  return `${baseText.split('\n')[0]}\n${stringify(config, { numbersAsFloat: true })}\n`;
}

function readDropIns(directory: string): DropIns {
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => /^[^.].*\.toml$/.test(name)) : [];
  const read = (name: string): [string, string] => {
    try {
      if (!statSync(join(directory, name)).isFile()) throw new Error('not a regular file');
      return [name, new TextDecoder('utf-8', { fatal: true }).decode(readFileSync(join(directory, name)))];
    } catch (error) {
      throw new DropInError(`${name}: ${errorMessage(error)}`);
    }
  };
  return Object.fromEntries(names.sort().map(read));
}

function readLastGood(file: string, logger: Logger): DropIns {
  try {
    return existsSync(file) ? { ...JSON.parse(readFileSync(file, 'utf8')).files } : {};
  } catch (err) {
    logger.warn({ err, file }, "cannot read containerd's last good drop-in files");
    return {};
  }
}

type Start = (dropIns: DropIns) => Promise<void>;

/** Resolves to how containerd runs. A newer containerd, or other options, may refuse what was good. */
async function fallBack(lastGood: DropIns, start: Start, logger: Logger): Promise<string> {
  if (Object.keys(lastGood).length > 0)
    try {
      await start(lastGood);
      return 'with its last good configuration';
    } catch (err) {
      logger.warn({ err }, 'containerd does not start with its last good drop-in files');
    }
  await start({});
  return 'without drop-ins';
}

/**
 * Calls `start` with the drop-ins below `directory`, and if that fails, with those of the last good start. Resolves to the problem
 * in that case. The files are remembered rather than the merged result, so that changed options still apply.
 */
export async function startWithDropIns(directory: string, start: Start, logger: Logger): Promise<string | undefined> {
  const dropInDir = join(directory, 'config.toml.d');
  const lastGoodFile = join(directory, 'last-good-drop-ins.json');
  const lastGood = readLastGood(lastGoodFile, logger);
  let files: DropIns | undefined;
  const changed = (): string[] =>
    Object.keys({ ...lastGood, ...files }).filter((name) => files?.[name] !== lastGood[name]);
  try {
    files = readDropIns(dropInDir);
    await start(files);
  } catch (error) {
    const suspects = changed().length > 0 ? changed() : Object.keys(lastGood);
    if (files !== undefined && suspects.length === 0) throw error;
    const culprit = error instanceof DropInError || files === undefined ? '' : `${suspects.join(' or ')}: `;
    const problem = `bad drop-in in ${dropInDir}: ${culprit}${errorMessage(error)}`;
    const runs = await fallBack(lastGood, start, logger).catch((cause: unknown) => {
      if (errorMessage(cause) === errorMessage(error)) throw cause;
      throw new Error(`${problem}; and without drop-ins: ${errorMessage(cause)}`);
    });
    const report = `${problem}; containerd runs ${runs} until you correct this and restart balsad`;
    logger.error(report);
    return report;
  }
  try {
    if (changed().length > 0) replaceFile(lastGoodFile, JSON.stringify({ format: 1, files }), 0o600);
  } catch (err) {
    logger.warn({ err }, "cannot save containerd's drop-in files as the last good ones");
  }
  return undefined;
}
