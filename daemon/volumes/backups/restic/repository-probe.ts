// restic retries a request for 15 minutes, and says nothing while one hangs. So a second restic asks whether the repository answers.
import { setTimeout as sleep } from 'node:timers/promises';
import { displayLocation, type Repository } from '../../../config/backup-config.ts';
import { causeOf, type Exit, errorOf, ResticError } from './errors.ts';

/** `busyTimeoutMs` applies once the repository has answered: the run itself may fill a slow link. */
export const defaultProbeTimes = { firstAfterMs: 5000, timeoutMs: 25_000, busyTimeoutMs: 90_000, intervalMs: 30_000 };
export type ProbeTimes = typeof defaultProbeTimes;

/** Once the repository has answered, a run outlasts a short outage. */
const allowedFailures = 2;

export interface WatchedRun {
  readonly repository: Repository;
  probe(signal: AbortSignal, onStderr: (line: string) => void): Promise<Exit>;
  /** 0 at first. A change shows that the repository answers. */
  progress(): number;
}

async function problemOf({ repository, probe }: WatchedRun, timeoutMs: number, signal: AbortSignal) {
  const stderr: string[] = [];
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const exit = await probe(AbortSignal.any([signal, timeout]), (line) => void (timeout.aborted || stderr.push(line)));
    return exit.exitCode === 0 ? undefined : errorOf('cat config', exit, repository);
  } catch (error) {
    if (!timeout.aborted) throw error;
    const cause = causeOf(stderr.slice(-2), repository) || `no answer within ${timeoutMs / 1000} s`;
    return new ResticError(
      'Unreachable',
      `cannot reach the restic repository at ${displayLocation(repository)}: ${cause}`,
    );
  }
}

/** Rejects when the repository is out of reach, or with the signal's reason. */
export async function watchRepository(run: WatchedRun, times: ProbeTimes, signal: AbortSignal): Promise<never> {
  await sleep(times.firstAfterMs, undefined, { signal });
  for (let [seen, failuresLeft, timeoutMs] = [0, 0, times.timeoutMs]; ;) {
    const problem = run.progress() === seen ? await problemOf(run, timeoutMs, signal) : undefined;
    if (problem === undefined || run.progress() !== seen)
      [seen, failuresLeft, timeoutMs] = [run.progress(), allowedFailures, times.busyTimeoutMs];
    else if (failuresLeft-- === 0) throw problem;
    await sleep(times.intervalMs, undefined, { signal });
  }
}
