// Runs drbd-utils. Balsa needs neither drbdadm nor a file in /etc.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { argv } from '../../../../lib/argv.ts';
import { programDirectories } from '../../../../lib/program-path.ts';
import { runProgram } from '../../../../lib/run-program.ts';

/** The directory of drbd-utils for what lasts until a reboot, as the devices do. */
export const runDirectory = '/run/drbd';

/** The plain `drbdsetup` is for DRBD 9. Distributions keep the one for the kernel's 8.4 outside of the PATH. */
export const drbdPrograms = ['drbdsetup-84', 'drbdmeta'] as const;
type DrbdProgram = (typeof drbdPrograms)[number];

export const findProgram = (program: DrbdProgram): string | undefined =>
  [...programDirectories(), '/usr/lib/drbd', '/lib/drbd'].map((directory) => join(directory, program)).find(existsSync);

export function programPath(program: DrbdProgram): string {
  const path = findProgram(program);
  if (path === undefined) throw new Error(`a replicated volume needs ${program}: install drbd-utils on the node`);
  return path;
}

/** Returns the output. The program ends with balsad, so that the next balsad meets no command that is still to come. */
export async function runTethered(program: string, args: readonly string[], signal?: AbortSignal): Promise<string> {
  const env = { PATH: programDirectories().join(':'), LC_ALL: 'C' };
  return (await runProgram(program, argv`${args}`, { env, signal, isTethered: true })).stdout;
}

export const drbdsetup = async (args: readonly string[], signal?: AbortSignal): Promise<string> =>
  runTethered(programPath('drbdsetup-84'), args, signal);
