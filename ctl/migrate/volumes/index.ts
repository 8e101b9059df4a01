// The volumes of a migration. docs/internals/migration.md has the design.
import type { Command } from 'commander';

export { type CopyFlags, type CopyReport, copyVolumes } from './copy.ts';
export { mapNodes } from './node-names.ts';
export { type OldVolumes, oldVolumesOf } from './old-volumes.ts';
export { planVolumes, type VolumeFlags, type VolumePlan } from './plan.ts';
export { copyAndTell, tellCopies } from './report.ts';

/** Gives `CopyFlags`. */
export const addCopyFlags = (command: Command): Command =>
  command.option(
    '--old-node <name>',
    'the old node whose files this machine has, if its name and address have changed',
  );

/** Gives `VolumeFlags`. */
export const addVolumeFlags = (command: Command): Command =>
  addCopyFlags(command)
    .option(
      '--node <old=new>',
      'the node that takes the volumes of an old node with another name; may be repeated',
      (pair: string, pairs: string[] = []) => [...pairs, pair],
    )
    .option(
      '--volume-dir <directory>',
      "where the nodes keep the copied volumes; default: with the nodes' other volumes",
    );
