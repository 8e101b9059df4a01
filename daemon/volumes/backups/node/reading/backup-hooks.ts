// Runs the hooks of a volume's pods around a task.

import { unlessAborted, within } from '../../../../lib/bounded-wait.ts';
import { isDiskFull } from '../../../../lib/replace-file.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { undoingFreezes } from './freezer.ts';
import { type HookPhase, hookOf } from './hook-annotations.ts';
import { thawFileSystem } from './leftovers.ts';
import { lock } from './locks.ts';
import { type PodHook, reportFailure, reportHook, runHook } from './run-hook.ts';
import type { UndoRecord } from './undo-record.ts';
import { runningContainers, type VolumeUser } from './volume-users.ts';

/** For a hook without a timeout, and for the runtime to answer. */
const unfreezeLimitMs = { unbounded: 86_400_000, extra: 10_000 };

/** How long a post hook may keep a cancellation, or the kubelet's stop, waiting. It is then run again as a leftover. */
const postHookGraceMs = 10_000;

export interface HookOptions {
  readonly users: readonly VolumeUser[];
  readonly record: UndoRecord;
  readonly notes: string[];
  /** The volume's real path. */
  readonly directory: string;
  /** Whether a hook may keep the volume's file system frozen: it holds nothing else, and no snapshot is taken. */
  readonly allowsFsfreeze: boolean;
}

interface UserHooks {
  readonly user: VolumeUser;
  readonly pre: PodHook | undefined;
  readonly post: PodHook | undefined;
}

function hooksOf(user: VolumeUser): UserHooks {
  const { name = '', namespace = '' } = user.pod.metadata;
  const read = (phase: HookPhase): PodHook | undefined => {
    const hook = hookOf(user.pod, phase);
    return hook && { pod: { name, namespace, uid: user.uid }, hook };
  };
  // A pod that is still in its init containers is not running yet.
  const isRunning = user.pod.spec.containers.some((one) =>
    user.containers.some(({ metadata }) => metadata?.name === one.name),
  );
  return { user, pre: isRunning ? read('pre') : undefined, post: isRunning ? read('post') : undefined };
}

class HookRun {
  readonly #context: JobContext;
  readonly #options: HookOptions;
  /** The pods whose pre hook has succeeded, and is in force. */
  readonly quiesced = new Set<string>();
  /** The pods whose `fsfreeze` was undone, so that their post hook is bound to fail. */
  readonly #unfrozen = new Set<string>();

  constructor(context: JobContext, options: HookOptions) {
    this.#context = context;
    this.#options = options;
  }

  #fail(podHook: PodHook, failure: string, isExcused = false): void {
    const message = reportFailure(this.#context, podHook, failure);
    // The containers of a pod that is told to end may stop under its hook.
    const isEnding = this.#context.workers.get(podHook.pod.uid)?.state.ending.signal.aborted;
    if (podHook.hook.onError === 'Fail' && !isExcused && !isEnding) throw new Error(message);
    this.#options.notes.push(message);
  }

  async begin({ user, pre, post }: UserHooks): Promise<void> {
    const { record, notes, directory, allowsFsfreeze } = this.#options;
    for (const podHook of [pre ?? [], post ?? []].flat())
      for (const warning of podHook.hook.warnings)
        notes.push(reportHook(this.#context, podHook, 'InvalidBackupHook', `has a bad annotation: ${warning}`));
    // The pre hook is not run if the post hook is invalid, because nothing would undo it.
    if (post?.hook.problem !== undefined) this.#fail(post, post.hook.problem);
    try {
      await record.owe({
        ...(post && !post.hook.problem && { postHooks: [post, ...(record.debts.postHooks ?? [])] }),
        ...(pre?.hook.isPrivileged && { hookMayFreeze: directory }),
      });
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      notes.push(`the hooks of the pod ${user.pod.metadata.name} were not run: the node's disk is full`);
      return;
    }
    if (pre === undefined) return;
    const run = async (): Promise<void> => {
      const failure = await runHook(this.#context, pre.hook, user.containers, this.#context.signal);
      if (failure === undefined) this.quiesced.add(user.uid);
      else this.#fail(pre, failure);
    };
    if (allowsFsfreeze || !pre.hook.isPrivileged) return run();
    const limitMs = (pre.hook.timeoutMs || unfreezeLimitMs.unbounded) + unfreezeLimitMs.extra;
    if (!(await undoingFreezes(directory, limitMs, run))) return;
    this.quiesced.delete(user.uid);
    this.#unfrozen.add(user.uid);
    const text = 'froze the file system, which was thawed at once: it holds other files, or takes the snapshot';
    notes.push(reportHook(this.#context, pre, 'InvalidBackupHook', text));
  }

  /** Runs all post hooks, whatever fails and also after a cancellation. Returns the errors. */
  async end(): Promise<unknown[]> {
    const { record } = this.#options;
    const errors: unknown[] = [];
    const overdue = new AbortController();
    const runs = (record.debts.postHooks ?? []).map(async (podHook) => {
      const running = await runningContainers(this.#context, podHook.pod.uid);
      if (running.length === 0) return;
      const failure = await runHook(this.#context, podHook.hook, running, overdue.signal);
      try {
        if (failure !== undefined) this.#fail(podHook, failure, this.#unfrozen.has(podHook.pod.uid));
      } catch (error) {
        errors.push(error);
      }
    });
    const ended = Promise.allSettled(runs);
    await unlessAborted(ended, this.#context.signal).catch(() => within(postHookGraceMs, ended, { ref: false }));
    overdue.abort(this.#context.signal.reason);
    const unreached = (await ended).flatMap((run) => (run.status === 'rejected' ? run.reason : []));
    await thawFileSystem(record.debts.hookMayFreeze);
    // Without the runtime, the hooks stay in the record.
    if (unreached.length === 0) await record.settle('postHooks', 'hookMayFreeze');
    return [...errors, ...unreached];
  }
}

/**
 * `task` learns whether hooks have quiesced every pod that may write. One pod's hooks run for one volume at a time,
 * since the first post hook would release the pod for both.
 */
export async function withHooks<T>(
  context: JobContext,
  options: HookOptions,
  task: (isQuiesced: boolean) => Promise<T>,
): Promise<T> {
  const hooked = options.users.map(hooksOf).filter(({ pre, post }) => pre ?? post);
  if (hooked.length === 0) return task(false);
  const unlock = await lock(
    hooked.map(({ user }) => user.uid),
    context.signal,
  );
  const run = new HookRun(context, options);
  let value: T;
  let errors: unknown[];
  try {
    for (const hooks of hooked) await run.begin(hooks);
    const writers = options.users.filter(({ mayWrite }) => mayWrite);
    value = await task(run.quiesced.size > 0 && writers.every(({ uid }) => run.quiesced.has(uid)));
  } finally {
    errors = await run.end().finally(unlock);
  }
  if (errors.length > 0) throw errors[0];
  return value;
}
