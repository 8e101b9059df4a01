// Copies the files that this machine has to the volumes that wait for them.

import { dirname } from 'node:path';
import type { Node, PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { freeBytesOf, freeSpaceTolerance } from '../../../daemon/volumes/directories/rules/free-space.ts';
import { copyBulk, copyLive, copyRest } from '../../../daemon/volumes/entries/leader/for-migrate.ts';
import { requireRsync } from '../../../daemon/volumes/entries/node/for-migrate.ts';
import {
  awaitedDirectoryOf,
  operationOf,
  type Progress,
  type VolumeOperation,
} from '../../../daemon/volumes/operations/rules/operation.ts';
import { VolumesService } from '../../../proto/generated/balsa/control/v1/volumes.ts';
import { type ConnectionFlags, clientBeside, connect } from '../../client/connection.ts';
import { isOutage, retrying } from '../../client/outage.ts';
import type { ControlClient, VolumesClient } from '../../client/services.ts';
import { formatBytes } from '../../output/columns.ts';
import { progressLine, showLine } from '../../output/progress.ts';
import { changeImport, waitForImport } from '../../volumes/imports.ts';
import { listVolumes } from '../../volumes/volume-rows.ts';
import { inUseMessage, usersOf } from './directory-users.ts';
import { type FoundDirectory, findDirectory, usedBytesOf } from './old-directory.ts';
import { subjectOf } from './old-volumes.ts';
import { copyEnds } from './send.ts';
import { freeBytesOn, whyK3sComesBack } from './this-machine.ts';

export interface CopyFlags {
  readonly oldNode?: string;
  /** Copies while the old pods may run, and leaves the volumes waiting. */
  readonly prepare?: boolean;
}

export interface CopyReport {
  /** The names of the volumes that this call has copied. */
  readonly copied: string[];
  /** The volumes that still wait, and so their pods. Each message has the way on. */
  readonly waiting: { readonly volume: string; readonly message: string }[];
  readonly warnings: string[];
}

interface Copy extends FoundDirectory {
  readonly volume: PersistentVolume;
  readonly operation: VolumeOperation;
}

/** Sorts the volumes that wait into those that can be copied from here, and the others. */
async function findCopies(volumes: readonly PersistentVolume[], { oldNode }: CopyFlags) {
  const [copies, waiting]: [Copy[], CopyReport['waiting']] = [[], []];
  for (const volume of volumes) {
    const operation = operationOf(volume);
    const from = awaitedDirectoryOf(operation);
    if (operation === undefined || from === undefined) continue;
    const name = operation.target.volume;
    const found = await findDirectory(name, from, oldNode).catch(errorMessage);
    if (typeof found === 'string') waiting.push({ volume: name, message: `${subjectOf(volume)} waits: ${found}` });
    else copies.push({ ...found, volume, operation });
  }
  if (copies.length > 0) requireRsync();
  return { copies, waiting };
}

/** By what the nodes last reported. Each node checks again before it takes a volume. */
async function whyNoSpace(copies: readonly Copy[], nodes: readonly Node[]): Promise<string[]> {
  const problems: string[] = [];
  for (const node of nodes) {
    const here = copies.filter(({ operation }) => operation.target.node === node.metadata.name);
    const directory = dirname(here[0]?.operation.target.path ?? '/');
    const freeBytes = freeBytesOf(node, directory) ?? (await freeBytesOn(node, directory));
    if (freeBytes === undefined) continue;
    let neededBytes = 0;
    for (const copy of here) neededBytes += await usedBytesOf(copy);
    if (neededBytes > freeBytes * (1 + freeSpaceTolerance))
      problems.push(
        `not enough free space: the volumes need ${formatBytes(neededBytes)}, but ${directory} on node ${node.metadata.name} has ${formatBytes(freeBytes)}: free some space, or choose another disk with balsactl migrate import --volume-dir`,
      );
  }
  return problems;
}

/** The problems of the volumes that this machine would copy, if they were stored. */
export async function whyNoCopyCanStart(
  volumes: readonly PersistentVolume[],
  stored: readonly PersistentVolume[],
  nodes: readonly Node[],
  flags: CopyFlags,
): Promise<string[]> {
  const { copies } = await findCopies(volumes, flags);
  if (copies.length === 0) return [];
  const [user] = (await usersOf(copies.map(({ directory }) => directory))).values();
  // A volume that is already stored may be partly copied.
  const unstored = copies.filter(({ volume }) => !stored.includes(volume));
  return [...(user === undefined ? [] : [inUseMessage(user)]), ...(await whyNoSpace(unstored, nodes))];
}

async function requireUnused({ directory }: Copy): Promise<void> {
  const user = (await usersOf([directory])).get(directory);
  if (user !== undefined) throw new Error(inUseMessage(user));
}

/** Every part of a copy can be repeated. */
async function copyOne(control: ControlClient, client: VolumesClient, copy: Copy, flags: CopyFlags): Promise<void> {
  const { volume, operation, directory } = copy;
  const name = operation.target.volume;
  if (!flags.prepare) await requireUnused(copy);
  process.stderr.write(`Copying ${subjectOf(volume)} from ${directory} to node ${operation.target.node}\n`);
  const show = ({ doneBytes, totalBytes }: Progress): void => void showLine(progressLine('', doneBytes, totalBytes));
  const ends = copyEnds(client, name, copy, show);
  if (flags.prepare) return retrying(() => copyLive(ends));
  await retrying(() => copyBulk(ends));
  await retrying(() => copyRest(ends));
  // The old cluster may have been started meanwhile.
  await requireUnused(copy);
  await retrying(() => changeImport(control, name, { step: 'Install' }));
  await retrying(() => waitForImport(control, name));
}

/** Returns when the volumes that this machine has files for can be used. The leader must be at work. Shows progress on standard error. */
export async function copyVolumes(connection: ConnectionFlags, flags: CopyFlags): Promise<CopyReport> {
  using control = connect(connection);
  const client = clientBeside(control, VolumesService);
  const { copies, waiting } = await findCopies(await retrying(() => listVolumes(control)), flags);
  const copied: string[] = [];
  for (const copy of copies) {
    const { volume } = copy.operation.target;
    try {
      await copyOne(control, client, copy, flags).finally(() => showLine(''));
      copied.push(volume);
    } catch (error) {
      if (isOutage(error)) throw error;
      const cause = errorMessage(error);
      waiting.push({
        volume,
        message: `${subjectOf(copy.volume)} waits: ${cause}. Then run: balsactl migrate volumes`,
      });
    }
  }
  const warning = copied.length > 0 && !flags.prepare ? await whyK3sComesBack() : undefined;
  return { copied, waiting, warnings: warning === undefined ? [] : [warning] };
}
