// What the program of every rig does: read its options, log, and end.
import { errorMessage } from '../../daemon/lib/errors.ts';
import { parseOptions } from './options.ts';
import { type Rig, type RigOptions, rigs } from './table.ts';

export function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

export function readOptions(rig: Rig): Record<string, unknown> {
  try {
    return parseOptions(rig, process.argv.slice(2));
  } catch (error) {
    refuse(`${errorMessage(error)}\nnpm run rig -- ${rig.name} --help shows the options`);
  }
}

export const optionsOf = <Name extends keyof RigOptions>(name: Name) =>
  readOptions(rigs.find((rig) => rig.name === name)!) as RigOptions[Name];

/** Returns the `given` names, or else all that are `known`. Refuses any other name. */
export function choose<Name extends string>(given: readonly string[] | undefined, known: readonly Name[]): Name[] {
  if (!given?.length) return [...known];
  return given.map((name) => known.find((one) => one === name) ?? refuse(`"${name}" is none of ${known.join(', ')}`));
}

/** Yields consecutive seeds, at least one, until `--seeds` or `--minutes` is reached. */
export function* seedsOf({ seed, seeds, minutes }: { seed: number; seeds?: number; minutes: number }) {
  const end = seed + (seeds ?? (minutes > 0 ? Infinity : 1));
  const deadline = performance.now() + (minutes || Infinity) * 60_000;
  do yield seed++;
  while (seed < end && performance.now() < deadline);
}

export const log = (line: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);

/** Ends the process. A clean-up that has failed has set the exit code already. */
export const finish = (hasPassed: boolean): never => process.exit(hasPassed ? process.exitCode : 1);
