// Stops the writers of a volume, for a bounded time.

import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CgroupHost, cgroupMount, podCgroupPaths } from '../../../../host/cgroup-names.ts';
import { argv } from '../../../../lib/argv.ts';
import { unlessAborted, within } from '../../../../lib/bounded-wait.ts';
import { ifMissing } from '../../../../lib/errors.ts';
import { pollUntil } from '../../../../lib/retry.ts';
import { ProgramError, runProgram } from '../../../../lib/run-program.ts';
import { startWatchdog } from './watchdog.ts';

const freezers = {
  cgroup1: { file: 'freezer.state', freeze: 'FROZEN', thaw: 'THAWED', status: 'freezer.state', frozen: /^FROZEN$/m },
  cgroup2: { file: 'cgroup.freeze', freeze: '1', thaw: '0', status: 'cgroup.events', frozen: /^frozen 1$/m },
} as const;

export interface Freeze {
  readonly kind: keyof typeof freezers | 'file-system';
  /** The freezers' files, or a directory of the file system. */
  readonly paths: readonly string[];
}

/** The longest freeze. It is less than the 15 s of a leader's lease in client-go. */
export const freezeLimitSeconds = 10;
const pollIntervalMs = 5;
const lastTryTimeoutMs = 30_000;

/** The directory of a pod's cgroup in the hierarchy that has the freezer; undefined if there is none. */
export function podCgroupOf(uid: string, host: CgroupHost, root: string = cgroupMount): string | undefined {
  return podCgroupPaths(uid, host)
    .map((path) => join(root, host.cgroup2 ? '' : 'freezer', path))
    .find((path) => existsSync(path));
}

/** It is the pod's cgroup that freezes: the runtime freezes and thaws those of containers for its own ends. */
export function freezeOfPods(uids: readonly string[], host: CgroupHost, root?: string): Freeze {
  const kind = host.cgroup2 ? 'cgroup2' : 'cgroup1';
  const paths = uids.map((uid) => {
    const cgroup = podCgroupOf(uid, host, root);
    if (cgroup === undefined || !existsSync(join(cgroup, freezers[kind].file)))
      throw new Error('a pod has no cgroup that can be frozen');
    return join(cgroup, freezers[kind].file);
  });
  return { kind, paths };
}

/** Returns the shell script that freezes and thaws. It prints "held" if its input was closed before the time limit. */
function scriptFor(kind: Freeze['kind']): string {
  const [freeze, thaw] =
    kind === 'file-system'
      ? ['fsfreeze -f "$path"', 'fsfreeze -u "$path"']
      : [`echo ${freezers[kind].freeze} >"$path"`, `echo ${freezers[kind].thaw} >"$path"`];
  return `seconds=$1; shift
trap 'for path; do ${thaw}; done' EXIT
trap : HUP INT TERM PIPE
for path; do ${freeze} || exit; done
echo frozen
timeout -s KILL "$seconds" cat && echo held`;
}

async function isFrozen({ kind, paths }: Freeze): Promise<boolean> {
  if (kind === 'file-system') return true;
  const { status, frozen } = freezers[kind];
  // A cgroup that has gone has no writer.
  const texts = paths.map((path) => readFile(join(dirname(path), status), 'utf8').catch(ifMissing(undefined)));
  return (await Promise.all(texts)).every((text) => text === undefined || frozen.test(text));
}

/** Ends a freeze. It is safe to call for a target that is not frozen, or is gone. */
export async function thaw({ kind, paths }: Freeze): Promise<void> {
  for (const path of paths)
    if (kind !== 'file-system') await writeFile(path, freezers[kind].thaw, { flag: 'r+' }).catch(ifMissing(undefined));
    else
      await runProgram('fsfreeze', argv`-u ${path}`).catch((error: unknown) => {
        if (!(error instanceof ProgramError) || error.code === 'ETIMEDOUT') throw error;
      });
}

/** Runs `task` during the freeze. Rejects unless the freeze has held from the task's start to its end. */
export async function whileFrozen(
  freeze: Freeze,
  limitSeconds: number,
  signal: AbortSignal,
  task: (signal: AbortSignal) => Promise<unknown>,
): Promise<void> {
  signal.throwIfAborted();
  const watchdog = startWatchdog(scriptFor(freeze.kind), [String(limitSeconds), ...freeze.paths]);
  const tooLong = new Error(`its pods would be frozen for more than ${limitSeconds} s`);
  const expiry = new AbortController();
  const ending = AbortSignal.any([signal, expiry.signal]);
  try {
    if (!(await unlessAborted(watchdog.ready, signal))) throw new Error('its pods cannot be frozen');
    void watchdog.ended.then(() => expiry.abort(tooLong));
    await pollUntil(() => isFrozen(freeze), {
      intervalMs: pollIntervalMs,
      sleep: (ms) => unlessAborted(sleep(ms), ending),
    });
    await task(ending);
    if (!(await isFrozen(freeze))) throw new Error('its pods did not stay frozen');
    watchdog.closeInput();
    if (!(await watchdog.ended).includes('held')) throw tooLong;
  } finally {
    watchdog.closeInput();
    // A watchdog that waits for a hung disk thaws when that returns.
    await within(limitSeconds * 1000, watchdog.ended, { ref: false });
  }
}

/** Each try fails unless the file system is frozen. SIGTERM leaves one more try. */
const unfreezeScript = `tries=$2
trap tries=0 TERM; trap : PIPE
echo ready
while :; do
  left=$tries
  fsfreeze -u "$1" && echo thawed
  [ "$left" -gt 0 ] || exit 0
  tries=$((tries - 1)); sleep 0.2
done`;

/**
 * Undoes any freeze of the directory's file system that `task` causes, and says whether there was one. That file system may hold the
 * files of balsad and of the runtime, which then could not run a post hook.
 */
export async function undoingFreezes(directory: string, limitMs: number, task: () => Promise<void>): Promise<boolean> {
  const watchdog = startWatchdog(unfreezeScript, [directory, String(Math.ceil(limitMs / 200))]);
  let lines: string[];
  try {
    await watchdog.ready;
    await task();
  } finally {
    watchdog.terminate();
    lines = (await within(lastTryTimeoutMs, watchdog.ended, { ref: false })) ?? [];
  }
  return lines.includes('thawed');
}
