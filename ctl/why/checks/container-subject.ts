import type {
  Container,
  ContainerStateTerminated,
  ContainerStatus,
  Event,
  Pod,
} from '../../../daemon/apimachinery/types/core-v1.ts';
import { isLooping } from '../../../daemon/health/rules/progress.ts';
import { recurringCrashesOf } from '../../../daemon/health/rules/recurring-crash.ts';
import type { Walk } from '../walk.ts';
import { commandFor, count } from '../words.ts';

export interface Subject {
  readonly pod: Pod;
  readonly spec: Container;
  readonly status: ContainerStatus;
  /** `container web` or `init container migrate`. */
  readonly title: string;
  /** The container is restarted even after exit code 0. */
  readonly runsForever: boolean;
}

const keepsCrashing = (pod: Pod, name: string, now: number): boolean =>
  recurringCrashesOf(pod, now).some(({ container }) => container === name);

/** The run whose end is the container's present trouble. A container in a crash loop also runs, for moments. */
export function failedRun(
  { pod, status, runsForever }: Subject,
  { facts }: Walk,
): ContainerStateTerminated | undefined {
  const { running, terminated } = status.state ?? {};
  const run = terminated ?? status.lastState?.terminated;
  if (run === undefined || (run.exitCode === 0 && !runsForever && run.reason !== 'OOMKilled')) return undefined;
  if (running === undefined || keepsCrashing(pod, status.name, facts.now)) return run;
  return isLooping(status, facts.now) ? run : undefined;
}

export const eventOf = ({ pod, spec }: Subject, { facts }: Walk, reason: string, text: RegExp): Event | undefined =>
  facts
    .events(pod)
    .find(
      (event) =>
        event.reason === reason &&
        event.involvedObject.fieldPath?.endsWith(`{${spec.name}}`) &&
        text.test(event.message ?? ''),
    );

export const logsCommand = ({ pod, spec }: Subject, previous: boolean): string =>
  commandFor(pod, 'balsactl logs', pod.metadata.name, '-c', spec.name, ...(previous ? ['-p'] : []));

export const restarts = ({ status }: Subject): string[] =>
  status.restartCount > 0 ? [`restarted ${count(status.restartCount, 'time')}`] : [];
