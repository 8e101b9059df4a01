import { setTimeout as sleep } from 'node:timers/promises';
import type { Repository } from '../../../config/backup-config.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import { type Access, withAccess } from './access.ts';
import { resticEnvironment } from './azure-through-rclone.ts';
import { withCache } from './cache.ts';
import { causeOf, errorOf, isResticError, missingBucketIn, ResticError } from './errors.ts';
import { runProcess } from './process.ts';
import { type Requester, type ResticQueue, runInQueue } from './queues.ts';
import { defaultProbeTimes, type ProbeTimes, type WatchedRun, watchRepository } from './repository-probe.ts';
import { variablesFor } from './variables.ts';
import { findRestic } from './versions.ts';

export interface ResticOptions {
  readonly signal?: AbortSignal | undefined;
  /** The directory that holds restic's cache. If absent, restic runs without a cache. */
  readonly dataDir?: string | undefined;
  /** Set this wherever a namespace's users can cause many runs at once. restic then waits for its turn. */
  readonly requester?: Requester | undefined;
  /** The queue in which a requester's run waits. Default: that of the short commands. */
  readonly queue?: ResticQueue;
  /** Gets each line, and standard output is not kept. An exception ends restic, and is the result. */
  onLine?(line: string, stream: 'stdout' | 'stderr'): void;
  /** Returns the command line that runs the program, as in a mount namespace. */
  wrap?(program: string, args: readonly string[]): readonly string[];
  readonly cwd?: string;
  /** The path of a file that restic reads as its standard input. */
  readonly stdin?: string;
  /** The path of a file that gets standard output, with mode 0600 if it is new. */
  readonly stdout?: string;
  /** Runs restic with low CPU and I/O priority. */
  readonly isLowPriority?: boolean;
  /** How long to wait for a lock that is not stale. Default: not at all. */
  readonly lockTimeoutMs?: number;
  /** Removes no stale lock. restic tells one by this host's clock, so a clock that is ahead makes a running prune's lock stale. */
  readonly keepsLocks?: boolean;
  /** Called before each wait for a lock. */
  onLocked?(): void;
  /** Gets the end of the standard error of a run that has succeeded, without secrets. */
  onWarning?(text: string): void;
  /** While it grows, the repository counts as reachable. */
  progress?(): number;
  readonly probeTimes?: ProbeTimes;
}

/** restic takes the lock of a process on another host for stale after 30 minutes. */
export const staleLockMs = 31 * 60_000;
const lockRetryLimits = { initialMs: 1000, maxMs: 30_000 };
const maxOutputLength = 64 << 20;

/** The idle class of I/O would starve on a busy disk, while the lock ages. */
const lowPriority = ['nice', '-n', '19', 'ionice', '-t', '-c', '2', '-n', '7'];
/** restic would inherit balsad's protection from the OOM killer. */
const prelude =
  'echo 1000 >/proc/self/oom_score_adj; exec <"$1"; [ -z "$2" ] || { umask 077; exec >"$2"; }; shift 2; exec "$@"';

interface Session extends Pick<Access, 'env' | 'flags'> {
  readonly repository: Repository;
  readonly program: string;
}

async function runOnce(session: Session, args: readonly string[], options: ResticOptions): Promise<string> {
  const { repository, program, flags } = session;
  const { onLine, wrap, cwd, stdin = '/dev/null', stdout = '', probeTimes = defaultProbeTimes } = options;
  const [name = ''] = args;
  const env = variablesFor(name, session.env);
  const ending = new AbortController();
  const signal = AbortSignal.any([ending.signal, ...(options.signal ? [options.signal] : [])]);
  const probe: WatchedRun['probe'] = (signal, onStderr) =>
    runProcess([program, ...flags, '--no-lock', 'cat', 'config'], {
      env,
      signal,
      onLine: (line, stream) => void (stream === 'stderr' && onStderr(line)),
    });
  let hasOutput = false;
  const progress = options.progress ?? (() => Number(hasOutput));
  // Until `init` has ended, there is no repository.
  const isMaking = (error: unknown): boolean => name === 'init' && isResticError(error, 'NoRepository');
  const watching = watchRepository({ repository, probe, progress }, probeTimes, signal).catch(
    (error: unknown) => isMaking(error) || ending.abort(error),
  );
  let output = '';
  const read = (line: string, stream: 'stdout' | 'stderr'): void => {
    hasOutput ||= stream === 'stdout';
    const missingBucket = stream === 'stderr' ? missingBucketIn(line, repository) : undefined;
    if (missingBucket !== undefined && !isMaking(missingBucket)) throw missingBucket;
    if (onLine !== undefined) onLine(line, stream);
    else if (stream === 'stdout') output += `${line}\n`;
    if (output.length > maxOutputLength) throw new ResticError('Failed', `restic ${name} wrote too much`);
  };
  const words = [...flags, ...args];
  const command = [...(options.isLowPriority ? lowPriority : []), ...(wrap?.(program, words) ?? [program, ...words])];
  try {
    const shell = ['/bin/sh', '-c', prelude, 'sh', stdin, stdout];
    const exit = await runProcess([...shell, ...command], { env, cwd, signal, onLine: read });
    if (exit.exitCode !== 0) throw errorOf(name, exit, repository);
    const warning = causeOf(exit.stderr, repository);
    if (warning !== '') options.onWarning?.(`restic ${name} warns: ${warning}`);
    return output;
  } finally {
    ending.abort();
    await watching;
  }
}

function runInTurn(session: Session, args: readonly string[], options: ResticOptions): Promise<string> {
  const { requester, queue = 'short commands', signal } = options;
  const run = (): Promise<string> => runOnce(session, args, options);
  return requester === undefined ? run() : runInQueue(queue, requester, signal, run);
}

/** `unlock` removes only stale locks: those of a process that has ended on this host, and old ones. */
async function runPastLocks(session: Session, args: readonly string[], options: ResticOptions): Promise<string> {
  const { signal, requester, lockTimeoutMs = 0 } = options;
  const deadline = performance.now() + lockTimeoutMs;
  for (let waits = -1; ; waits++) {
    try {
      return await runInTurn(session, args, options);
    } catch (error) {
      if (!isResticError(error, 'Locked') || (waits >= 0 && performance.now() >= deadline)) throw error;
    }
    if (waits >= 0) {
      options.onLocked?.();
      await sleep(backoffMs(waits, lockRetryLimits), undefined, { signal });
    }
    if (!options.keepsLocks) await runInTurn(session, ['unlock'], { signal, requester });
  }
}

/**
 * Runs a command of restic, which is the first of `args`, and returns its standard output. Rejects with a `ResticError` or the
 * signal's reason. A repository that does not answer fails it within about half a minute, or seven minutes if it has answered before.
 */
export async function runRestic(
  repository: Repository,
  args: readonly string[],
  options: ResticOptions = {},
): Promise<string> {
  const { program } = await findRestic(options.signal);
  return withAccess(repository, (access) =>
    withCache(options.dataDir, async (cache) => {
      const env = await resticEnvironment(repository, access, { program, command: args[0], signal: options.signal });
      const cacheFlags = cache === undefined ? ['--no-cache'] : ['--cache-dir', cache];
      return runPastLocks({ repository, program, env, flags: [...cacheFlags, ...access.flags] }, args, options);
    }),
  );
}
