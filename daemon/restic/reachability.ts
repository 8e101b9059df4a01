// restic retries a request for 15 minutes, and says nothing while one hangs. So a second restic asks whether the repository answers.
import { setTimeout as sleep } from 'node:timers/promises';
import { displayLocation, type Repository } from '../config/backup-config.ts';
import { causeOf, type Exit, errorOf, ResticError } from './errors.ts';

export const defaultProbeTimes = { firstAfterMs: 5000, timeoutMs: 25_000, intervalMs: 60_000 };
export type ProbeTimes = typeof defaultProbeTimes;

/** Once the repository has answered, a run outlasts a short outage. */
const allowedFailures = 2;

export type Probe = (signal: AbortSignal, onStderr: (line: string) => void) => Promise<Exit>;

async function problemOf(repository: Repository, probe: Probe, timeoutMs: number, signal: AbortSignal) {
  const stderr: string[] = [];
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const exit = await probe(AbortSignal.any([signal, timeout]), (line) => void (timeout.aborted || stderr.push(line)));
    return exit.exitCode === 0 ? undefined : errorOf('cat', exit, repository);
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
export async function watchRepository(
  repository: Repository,
  probe: Probe,
  { firstAfterMs, timeoutMs, intervalMs }: ProbeTimes,
  signal: AbortSignal,
): Promise<never> {
  await sleep(firstAfterMs, undefined, { signal });
  for (let failuresLeft = 0; ; await sleep(intervalMs, undefined, { signal })) {
    const problem = await problemOf(repository, probe, timeoutMs, signal);
    if (problem === undefined) failuresLeft = allowedFailures;
    else if (failuresLeft-- === 0) throw problem;
  }
}
