// The runtime of new pods without a RuntimeClass. containerd starts each container of an existing pod with its sandbox's runtime.
import { join } from 'node:path';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { type ContainerdConfig, usesSystemdCgroups } from './config.ts';
import { type DropIns, parseDropIns } from './drop-ins.ts';
import { installedRuntimeHandlers, runcShim } from './runtime-handlers.ts';
import { findShippedCrun, installLauncher, probeCrun } from './shipped-crun.ts';
import { defaultRuntimePath, runtimesPath, valueAt } from './toml.ts';

export interface RuntimeChoice {
  /** A handler's name, or `auto`. Undefined, for a containerd that starts no pod: runc. */
  readonly wanted: string | undefined;
  readonly dropIns: DropIns;
  /** As the environment's PATH. */
  readonly path: string;
  /** containerd's directories on disk and for sockets. */
  readonly directory: string;
  readonly stateDir: string;
  readonly logger: Logger;
}

export type Runtimes = Required<Pick<ContainerdConfig, 'runtimeHandlers' | 'defaultRuntime'>>;

type ParsedDropIns = Awaited<ReturnType<typeof parseDropIns>>;

/** Returns the first drop-in with settings for one of these handlers. */
const fileConfiguring = (dropIns: ParsedDropIns, handlers: readonly string[]): string | undefined =>
  dropIns.find(([, table]) => handlers.some((name) => valueAt(table, [...runtimesPath, name]) !== undefined))?.[0];

/** The last `default_runtime_name` of the drop-ins. nvidia-ctk and others copy it there from our configuration. */
function namedDefault(dropIns: ParsedDropIns): { file: string; name: string } | undefined {
  const names = dropIns.map(([file, table]) => ({ file, name: valueAt(table, defaultRuntimePath) }));
  const last = names.findLast(({ name }) => name !== undefined);
  return last && { file: last.file, name: String(last.name) };
}

/** `auto` becomes the runtime that a drop-in names, or else the archive's crun if that can run a container on this host, or else runc. */
export async function chooseRuntimes(choice: RuntimeChoice): Promise<Runtimes> {
  const { path, logger } = choice;
  const dropIns = await parseDropIns(choice.dropIns);
  const runtimeHandlers = [...installedRuntimeHandlers(path)];
  const crun = findShippedCrun(path);
  const name = runtimeHandlers.some(({ name }) => name === 'crun') ? 'balsa-crun' : 'crun';
  const named = namedDefault(dropIns);
  const option = choice.wanted ?? 'runc';
  // The archive's crun is probed even if a drop-in names it: the drop-in may be older than a change of the host.
  const namesOther = named !== undefined && (crun === undefined || named.name !== name);
  const wanted = option === 'auto' && namesOther ? named.name : option;
  if (named !== undefined && ![undefined, 'auto', named.name].includes(choice.wanted))
    logger.warn(`--default-runtime ${option} overrides default_runtime_name in the drop-in ${named.file}`);
  const fallback = { runtimeHandlers, defaultRuntime: wanted === 'auto' ? 'runc' : wanted };
  if (crun === undefined) return fallback;
  const fallBack = (reason: string): Runtimes => {
    logger.info({ reason }, `the default runtime is ${fallback.defaultRuntime}`);
    return fallback;
  };
  try {
    if (wanted !== name) await probeCrun(crun, choice.stateDir, usesSystemdCgroups());
    const binary = await installLauncher(crun, join(choice.directory, 'crun'));
    runtimeHandlers.push({ name, type: runcShim, binary });
  } catch (error) {
    return fallBack(errorMessage(error));
  }
  if (wanted !== 'auto') return fallback;
  // Settings for runc are meant for ordinary pods, and those for crun are not.
  const file = named === undefined ? fileConfiguring(dropIns, ['runc', 'crun', name]) : undefined;
  if (file !== undefined) return fallBack(`the drop-in ${file} configures runc or crun`);
  logger.info('the default runtime is crun');
  return { runtimeHandlers, defaultRuntime: name };
}
