import assert from 'node:assert/strict';
import { statfsSync } from 'node:fs';
import { persistentvolumeclaims } from '../../../daemon/apimachinery/types/resources.ts';
import { bytesOf, enforcesSize } from '../../../daemon/volumes/directories/rules/size.ts';
import { localPathOf } from '../../../daemon/volumes/directories/rules/volume.ts';
import { fileBackedAnnotation, isConverted } from '../../../daemon/volumes/operations/rules/conversion.ts';
import { stepsOf } from '../../../daemon/volumes/operations/rules/step-table.ts';
import type { CommandResult } from '../../harness/test-node.ts';
import { restoreAsPrinted } from '../backups/printed-commands.ts';
import type { Random } from '../simulation/random.ts';
import { assertIsOfBackup, Copy, listBackups } from './backups.ts';
import type { Database } from './database.ts';
import type { Part } from './faults.ts';
import { importVolume } from './import.ts';
import type { Machine } from './machine.ts';
import type { VolumeSite } from './site.ts';

/** One use of an operation. */
export interface Order {
  /** Its claim shows the steps. */
  readonly database: Database;
  readonly source: Machine;
  readonly target: Machine;
  run(signal?: AbortSignal): Promise<CommandResult>;
  /** Undefined while the operation is in flight. */
  outcome(): Promise<{ readonly error?: string } | undefined>;
  /** Throws if the data is not as it must be. Returns whether the user has what was ordered. */
  check(hasSucceeded: boolean): Promise<boolean>;
}

export interface Operation {
  /** As in the names of `steps.ts`. */
  readonly type: string;
  readonly steps: readonly string[];
  /** What faults can hit in every step, and what only in some. */
  readonly parts: readonly Part[];
  readonly partsIn: Readonly<Record<string, readonly Part[]>>;
  prepare(site: VolumeSite, database: Database, source: Machine, random: Random): Promise<Order>;
}

export const machineOf = async (site: VolumeSite, database: Database): Promise<Machine> =>
  site.machineNamed(localPathOf(await database.volume()).node);

const backUp: Operation['prepare'] = async (site, database, source) => {
  const known = new Set((await listBackups(site, database)).map(({ id }) => id));
  let before: number[];
  return {
    database,
    source,
    target: source,
    run(signal) {
      before = [...database.acknowledged];
      return site.balsactl(['volume', 'backup', database.claim], signal);
    },
    outcome: () => database.outcome(),
    async check(hasSucceeded) {
      const rows = { before, after: [...database.acknowledged], lastRow: database.lastRow };
      const added = (await listBackups(site, database)).filter(({ id }) => !known.has(id));
      assert(added.length > 0 || !hasSucceeded, 'the backup has succeeded, and is not listed');
      const steady = added.filter(({ consistency }) => consistency !== 'Live');
      for (const { id } of added) known.add(id);
      for (const { id } of steady) {
        database.backup = { id, machine: source, ...rows };
        // The backup of a database with two claims is judged by its restore in place.
        if (database.claims.length > 1) continue;
        const copy = new Copy(site, database, database.backup);
        const { code, stderr } = await copy.restore();
        assert.equal(code, 0, `the backup ${id} is listed, and does not restore: ${stderr}`);
        await copy.checkAndRemove();
      }
      return hasSucceeded && steady.length > 0;
    },
  };
};

const restoreInPlace: Operation['prepare'] = async (site, database, source) => {
  const { backup, claim } = database;
  /** The old files have the rows up to this one. */
  let lastOldRow = 0;
  const stopObserving = site.gate.observe(({ to }) => {
    if (to === 'Restore/Install') lastOldRow = database.lastRow;
  });
  return {
    database,
    source,
    target: source,
    run(signal) {
      const balsactl = (args: readonly string[]) => site.balsactl(args, signal);
      const hasStarted = () => site.server.kubectl(['logs', `${database.name}-0`, '--container=postgres']);
      const betweenCommands = () => site.retry(`${database.name} has started again`, hasStarted);
      return restoreAsPrinted({ readsFirst: true, balsactl, betweenCommands }, claim, backup.id);
    },
    outcome: () => database.outcome(),
    async check(hasSucceeded) {
      if (!hasSucceeded) return false;
      stopObserving();
      const restored = (await database.verifiedRows()).filter((row) => row <= lastOldRow);
      assertIsOfBackup(restored, backup);
      database.acknowledged = [...restored, ...database.acknowledged.filter((row) => row > lastOldRow)];
      return true;
    },
  };
};

const restoreIntoNewClaim: Operation['prepare'] = async (site, database, source) => {
  const copy = new Copy(site, database, database.backup);
  return {
    database: copy.database,
    source,
    target: database.backup.machine,
    run: (signal) => copy.restore(signal),
    outcome: () => copy.database.outcome(),
    async check(hasSucceeded) {
      assert(hasSucceeded, 'the steps of a new volume are to be repeated until they succeed');
      await copy.checkAndRemove();
      return true;
    },
  };
};

const move: Operation['prepare'] = async (site, database, source, random) => {
  const target = random.pick(site.machines.filter((machine) => machine !== source));
  return {
    database,
    source,
    target,
    run: (signal) => site.balsactl(['volume', 'move', database.claim, `--to=${target.name}`], signal),
    outcome: () => database.outcome(),
    async check(hasSucceeded) {
      const wanted = hasSucceeded ? target : source;
      assert.equal((await machineOf(site, database)).name, wanted.name);
      await site.retry(`${database.name} runs on ${wanted.name}`, () => database.users().has(wanted));
      return hasSucceeded;
    },
  };
};

const convert: Operation['prepare'] = async (site, database, source) => {
  // Without its annotation, a volume that an earlier trial has converted is copied into a new image again.
  const { name, annotations } = (await database.volume()).metadata;
  if (annotations[fileBackedAnnotation])
    await site.server.kubectl(['annotate', 'pv', name, `${fileBackedAnnotation}-`]);
  const size = (await database.volume()).spec.capacity.storage;
  return {
    database,
    source,
    target: source,
    run: (signal) => site.balsactl(['volume', 'convert', database.claim, `--size=${size}`], signal),
    outcome: () => database.outcome(),
    async check(hasSucceeded) {
      assert.equal(isConverted(await database.volume()), hasSucceeded);
      return hasSucceeded;
    },
  };
};

const growthBytes = 64 * 2 ** 20;

const grow: Operation['prepare'] = async ({ client }, database, source) => {
  const key = { namespace: 'default', name: database.claim };
  const volume = await database.volume();
  const bytes = bytesOf(volume.spec.capacity.storage) + growthBytes;
  return {
    database,
    source,
    target: source,
    run() {
      const patch = { spec: { resources: { requests: { storage: String(bytes) } } } };
      return client.patch(persistentvolumeclaims, key, patch, { type: 'merge' }).then(
        () => ({ code: 0, stdout: '', stderr: '' }),
        (error) => ({ code: 1, stdout: '', stderr: error.message }),
      );
    },
    async outcome() {
      const { status } = await database.claimObject();
      return bytesOf(status.capacity.storage) === bytes && !status.conditions?.length ? {} : undefined;
    },
    async check() {
      await database.checkRows();
      const { blocks, bsize } = statfsSync(`/proc/${database.users().get(source)}/root/data`);
      const isRight = blocks * bsize >= bytes && (!enforcesSize(volume) || blocks * bsize < bytes + growthBytes);
      assert(isRight, `the pod's file system has ${blocks * bsize} bytes, and its claim ${bytes}`);
      return true;
    },
  };
};

const restic: readonly Part[] = ['restic', 'repository'];

export const operations: Readonly<Record<string, Operation>> = {
  backup: {
    type: 'Backup',
    steps: [...stepsOf.Backup, 'Undo'],
    parts: ['leader', 'source', 'balsactl'],
    partsIn: { BackUp: [...restic, 'cancel', 'freeze'] },
    prepare: backUp,
  },
  restore: {
    type: 'Restore',
    steps: [...stepsOf.Restore, 'Undo'],
    parts: ['leader', 'target', 'balsactl'],
    partsIn: { Fill: [...restic, 'cancel'], Stop: ['cancel'], Install: ['cancel'] },
    prepare: restoreInPlace,
  },
  'restore-new': {
    type: 'Restore',
    steps: stepsOf.Restore,
    parts: ['leader', 'target', 'balsactl'],
    partsIn: { Fill: restic },
    prepare: restoreIntoNewClaim,
  },
  move: {
    type: 'Move',
    steps: [...stepsOf.Move, 'Undo'],
    parts: ['leader', 'source', 'target', 'balsactl'],
    partsIn: {
      Fill: ['rsync', 'cancel'],
      Filled: ['cancel'],
      Stop: ['cancel'],
      Sync: ['rsync', 'cancel'],
      Install: ['cancel'],
    },
    prepare: move,
  },
  convert: {
    type: 'Convert',
    steps: [...stepsOf.Convert, 'Undo'],
    parts: ['leader', 'target', 'balsactl'],
    partsIn: { Fill: ['rsync', 'cancel'], Stop: ['cancel'], Sync: ['rsync', 'cancel'], Install: ['cancel'] },
    prepare: convert,
  },
  import: {
    type: 'Import',
    steps: stepsOf.Import,
    parts: ['leader', 'target', 'balsactl'],
    partsIn: { Fill: ['rsync'] },
    prepare: importVolume,
  },
  grow: {
    type: 'Grow',
    steps: ['Request', 'Resize', 'Report'],
    parts: ['leader', 'source'],
    partsIn: {},
    prepare: grow,
  },
};
