// The claims of a pod are backed up as a group, so that their backups show the same point in time. Each volume has its own job.
// The jobs wait for one another, and the last one to become ready takes the snapshots of all volumes in one freeze.
//
// If one volume gets no such copy, or its job has not begun in time, all the backups are tagged
// `Live`.
import { randomBytes } from 'node:crypto';
import { errorMessage } from '../../../../lib/errors.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { withHooks } from './backup-hooks.ts';
import { cleanUp } from './leftovers.ts';
import { allEnded, type Prepared, takeFrozen, usersOfAll } from './point-in-time-copy.ts';
import { UndoRecord } from './undo-record.ts';

/** How long a group waits for all its jobs, which the leader starts together. */
const joinTimeoutMs = 60_000;

/**
 * The snapshots of a group's volumes could not be taken at the same point in time. Each volume can still be backed up by itself.
 */
export class NotTogether extends Error {
  /** True if the attempt has begun, so that partial snapshots may exist. */
  readonly wasTried: boolean;

  constructor(message: string, wasTried = false) {
    super(message);
    this.wasTried = wasTried;
  }
}

export interface GroupSeat {
  /** Resolves when the snapshots of all volumes are taken. A volume that no pod can write needs none. */
  takeTogether(volume: Prepared | undefined): Promise<void>;
  /**
   * Withdraws this volume, so that the other jobs stop waiting and back up their volumes one by one. It has no effect
   * once all volumes have called `takeTogether`.
   */
  leave(): void;
}

/** Rejects with `NotTogether`, or with the failure of a hook. */
async function takeAll(volumes: readonly Prepared[]): Promise<void> {
  const [first] = volumes;
  if (first === undefined) return;
  const signal = AbortSignal.any(volumes.map(({ context }) => context.signal));
  const context = { ...first.context, signal };
  const giveUp = (error: unknown): never => {
    throw new NotTogether(errorMessage(error), true);
  };
  await allEnded(volumes.map(({ method }) => method.catchUp?.(signal))).catch(giveUp);
  const record = UndoRecord.open(context.dataDir, `group.${randomBytes(4).toString('hex')}`);
  const notes: string[] = [];
  try {
    const { directory } = first.options.place;
    const hooks = { users: await usersOfAll(volumes), record, notes, directory, allowsFsfreeze: false };
    await withHooks(context, hooks, () => takeFrozen(volumes, record, signal).catch(giveUp));
  } catch (error) {
    if (signal.aborted) giveUp(signal.reason);
    throw error;
  } finally {
    for (const { options } of volumes) options.notes.push(...notes);
    await cleanUp(context, record);
  }
}

class Group {
  readonly joined = new Set<string>();
  readonly ready = new Map<string, Prepared | undefined>();
  readonly taken: Promise<void>;
  #decide: ((outcome: () => Promise<void>) => void) | undefined;

  constructor() {
    this.taken = new Promise((resolve) => {
      this.#decide = (outcome) => resolve(outcome());
    });
    // Avoids an unhandled rejection, because a job that fails early never awaits this promise.
    void Promise.allSettled([this.taken]);
  }

  /** Settles `taken` with the result of `outcome`. Later calls are ignored. */
  decide(outcome: () => Promise<void>): void {
    this.#decide?.(outcome);
    this.#decide = undefined;
  }

  fail(message: string): void {
    this.decide(() => Promise.reject(new NotTogether(message)));
  }
}

/** The groups whose jobs have not all begun, by the operation's ID. */
const gathering = new Map<string, Group>();

function gather(id: string): Group {
  const group = new Group();
  gathering.set(id, group);
  setTimeout(() => {
    if (gathering.get(id) !== group) return;
    gathering.delete(id);
    group.fail('the backup of one of them has not begun');
  }, joinTimeoutMs).unref();
  return group;
}

/** Registers the job with the other jobs of its group. Returns undefined if the volume is backed up by itself. */
export function joinGroup({ operation, volume, signal }: JobContext): GroupSeat | undefined {
  const { id, group: volumes, source } = operation;
  if (volumes === undefined) return undefined;
  const group = gathering.get(id) ?? gather(id);
  if (group.joined.add(source.volume).size === volumes.length) gathering.delete(id);
  const leave = (): void => group.fail(`no snapshot of the claim ${volume.spec.claimRef?.name} was taken`);
  signal.addEventListener('abort', leave, { once: true });
  return {
    takeTogether(prepared) {
      if (group.ready.set(source.volume, prepared).size === volumes.length)
        group.decide(() => takeAll([...group.ready.values()].flatMap((each) => each ?? [])));
      return group.taken;
    },
    leave,
  };
}
