// The runtime of new pods without a RuntimeClass. containerd starts each container of an existing pod with its sandbox's runtime.
import { join } from 'node:path';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { type ContainerdConfig, usesSystemdCgroups } from './containerd-config.ts';
import type { DropIns } from './containerd-drop-ins.ts';
import { installedRuntimeHandlers, runcShim } from './runtime-handlers.ts';
import { findShippedCrun, installLauncher, probeCrun } from './shipped-crun.ts';

export interface RuntimeChoice {
  /** A handler's name, or `auto`. */
  readonly wanted: string;
  readonly dropIns: DropIns;
  /** As the environment's PATH. */
  readonly path: string;
  /** containerd's directories on disk and for sockets. */
  readonly directory: string;
  readonly stateDir: string;
  readonly logger: Logger;
}

export type Runtimes = Required<Pick<ContainerdConfig, 'runtimeHandlers' | 'defaultRuntime'>>;

/** Settings for runc are meant for ordinary pods, and those for crun are not. */
const namesRuntime = (dropIn: string): boolean =>
  /\b(runc|crun)\b/.test(dropIn.replaceAll(runcShim, '').replace(/^\s*#.*/gm, ''));

/** `auto` becomes the archive's crun if that can run a container on this host, and otherwise runc. */
export async function chooseRuntimes(choice: RuntimeChoice): Promise<Runtimes> {
  const { wanted, dropIns, path, logger } = choice;
  const runtimeHandlers = [...installedRuntimeHandlers(path)];
  const fallback = { runtimeHandlers, defaultRuntime: wanted === 'auto' ? 'runc' : wanted };
  const crun = findShippedCrun(path);
  if (crun === undefined) return fallback;
  try {
    const name = runtimeHandlers.some(({ name }) => name === 'crun') ? 'balsa-crun' : 'crun';
    if (wanted !== name) await probeCrun(crun, choice.stateDir, usesSystemdCgroups());
    const binary = await installLauncher(crun, join(choice.directory, 'crun'));
    runtimeHandlers.push({ name, type: runcShim, binary });
    if (wanted !== 'auto') return fallback;
    const [file] = Object.entries(dropIns).find(([, text]) => namesRuntime(text)) ?? [];
    if (file !== undefined) throw new Error(`the drop-in ${file} names runc or crun`);
    logger.info('the default runtime is crun');
    return { runtimeHandlers, defaultRuntime: name };
  } catch (error) {
    logger.info({ reason: errorMessage(error) }, `the default runtime is ${fallback.defaultRuntime}`);
    return fallback;
  }
}
