import { equalJson } from '../../../apimachinery/json-value.ts';
import { parseTime } from '../../../apimachinery/time.ts';
import type { Job, JobStatus } from '../../../apimachinery/types/batch-v1.ts';
import { validateCount } from '../apps/workloads.ts';
import { duplicate, type Errors, immutableMessage, invalid, required } from '../field-error.ts';
import { countIndexes } from './job-policies.ts';

/**
 * Validates a Job's status, also if an external controller (`spec.managedBy`) writes it. A finished Job stays finished,
 * and its conditions, times and counts must agree.
 */

const conditionIs = (job: Job, type: string, status = 'True'): boolean =>
  job.status?.conditions?.some((condition) => condition.type === type && condition.status === status) === true;

const isFinished = (job: Job) => conditionIs(job, 'Complete') || conditionIs(job, 'Failed');

type Condition = 'Complete' | 'Failed' | 'FailureTarget' | 'SuccessCriteriaMet';

interface StatusRule {
  /** The rule is checked only when one of these changes, so that a status from before the rule may stay. */
  readonly on?: readonly (Condition | 'finished' | keyof JobStatus)[];
  readonly field: keyof JobStatus;
  /** Returns an error message if the rule is broken. */
  readonly check: (job: Job, status: JobStatus) => string | false | undefined;
}

const both = (one: Condition, other: Condition, message: string): StatusRule['check'] => {
  return (job) => conditionIs(job, one) && conditionIs(job, other) && message;
};

const indexError = (text: string | undefined, { spec }: Job, field: string): string | false => {
  if (text === undefined || spec.completions === undefined) return false;
  const count = countIndexes(text, spec.completions);
  return typeof count === 'string' && `error parsing ${field}: ${count}`;
};

const rules: readonly StatusRule[] = [
  {
    on: ['Complete', 'Failed'],
    field: 'conditions',
    check: both('Complete', 'Failed', 'cannot set Complete=True and Failed=true conditions'),
  },
  {
    on: ['Complete', 'FailureTarget'],
    field: 'conditions',
    check: both('Complete', 'FailureTarget', 'cannot set Complete=True and FailureTarget=true conditions'),
  },
  {
    on: ['Complete', 'completionTime'],
    field: 'completionTime',
    check: (job, { completionTime }) =>
      completionTime !== undefined &&
      !conditionIs(job, 'Complete') &&
      'cannot set completionTime when there is no Complete=True condition',
  },
  {
    on: ['Complete', 'completionTime'],
    field: 'completionTime',
    check: (job, { completionTime }) =>
      completionTime === undefined && conditionIs(job, 'Complete') && 'completionTime is required for Complete jobs',
  },
  {
    on: ['startTime', 'completionTime'],
    field: 'completionTime',
    check: (_job, { startTime, completionTime }) =>
      (parseTime(completionTime) ?? Number.POSITIVE_INFINITY) < (parseTime(startTime) ?? 0) &&
      'must be equal to or after `startTime`',
  },
  {
    on: ['Failed', 'failedIndexes'],
    field: 'conditions',
    check: (job) =>
      conditionIs(job, 'Failed') &&
      !conditionIs(job, 'FailureTarget') &&
      'cannot set Failed=True condition without the FailureTarget=true condition',
  },
  {
    on: ['Complete', 'SuccessCriteriaMet'],
    field: 'conditions',
    check: (job) =>
      conditionIs(job, 'Complete') &&
      !conditionIs(job, 'SuccessCriteriaMet') &&
      'cannot set Complete=True condition without the SuccessCriteriaMet=true condition',
  },
  {
    on: ['finished', 'active'],
    field: 'active',
    check: (job, { active = 0 }) => active > 0 && isFinished(job) && 'active>0 is invalid for finished job',
  },
  {
    on: ['finished', 'startTime'],
    field: 'startTime',
    check: (job, { startTime }) =>
      startTime === undefined &&
      isFinished(job) &&
      !(job.spec.suspend === true && job.spec.completions === 0) &&
      'startTime is required for finished job',
  },
  {
    on: ['finished', 'uncountedTerminatedPods'],
    field: 'uncountedTerminatedPods',
    check: (job, { uncountedTerminatedPods: { succeeded = [], failed = [] } = {} }) =>
      succeeded.length + failed.length > 0 && isFinished(job) && 'must be empty for finished job',
  },
  {
    on: ['completedIndexes'],
    field: 'completedIndexes',
    check: (job, { completedIndexes }) => indexError(completedIndexes, job, 'completedIndexes'),
  },
  {
    on: ['failedIndexes'],
    field: 'failedIndexes',
    check: (job, { failedIndexes }) =>
      job.spec.backoffLimitPerIndex !== undefined && indexError(failedIndexes, job, 'failedIndexes'),
  },
  {
    on: ['completedIndexes'],
    field: 'completedIndexes',
    check: ({ spec }, { completedIndexes }) =>
      Boolean(completedIndexes) &&
      spec.completionMode !== 'Indexed' &&
      'cannot set non-empty completedIndexes when non-indexed completion mode',
  },
  {
    on: ['failedIndexes'],
    field: 'failedIndexes',
    check: ({ spec }, { failedIndexes }) =>
      failedIndexes !== undefined &&
      spec.backoffLimitPerIndex === undefined &&
      'cannot set non-null failedIndexes when backoffLimitPerIndex is null',
  },
  { on: ['completedIndexes', 'failedIndexes'], field: 'failedIndexes', check: overlapError },
  {
    on: ['finished', 'terminating'],
    field: 'terminating',
    check: (job, { terminating = 0 }) =>
      terminating > 0 && isFinished(job) && 'terminating>0 is invalid for finished job',
  },
  {
    on: ['ready', 'active'],
    field: 'ready',
    check: (_job, { ready, active = 0 }) =>
      ready !== undefined && ready > active && 'cannot set more ready pods than active',
  },
  {
    field: 'conditions',
    check: both('SuccessCriteriaMet', 'Failed', 'cannot set SuccessCriteriaMet=True and Failed=true conditions'),
  },
  {
    field: 'conditions',
    check: both(
      'SuccessCriteriaMet',
      'FailureTarget',
      'cannot set SuccessCriteriaMet=True and FailureTarget=true conditions',
    ),
  },
  {
    field: 'conditions',
    check: (job) =>
      job.spec.successPolicy !== undefined &&
      conditionIs(job, 'Complete') &&
      !conditionIs(job, 'SuccessCriteriaMet') &&
      'cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True',
  },
];

type Interval = readonly [from: number, to: number];

const intervals = (text: string): Interval[] =>
  text.split(',').map((interval) => {
    const [from = 0, to = from] = interval.split('-').map(Number);
    return [from, to];
  });

/** An index has either succeeded or failed. */
function overlapError({ spec }: Job, { completedIndexes = '', failedIndexes = '' }: JobStatus): string | false {
  const { completions } = spec;
  if (completions === undefined || completedIndexes === '' || failedIndexes === '') return false;
  if ([completedIndexes, failedIndexes].some((text) => typeof countIndexes(text, completions) === 'string'))
    return false;
  const [completed, failed] = [intervals(completedIndexes), intervals(failedIndexes)];
  for (let i = 0, j = 0; i < completed.length && j < failed.length;) {
    const [one, other] = [completed[i]!, failed[j]!];
    if (one[0] <= other[1] && other[0] <= one[1]) {
      return `failedIndexes and completedIndexes overlap at index: ${Math.max(one[0], other[0])}`;
    }
    if (one[0] <= other[0]) i++;
    else j++;
  }
  return false;
}

/** A condition is refused without being shown; what is missing is required. */
function refuse(errors: Errors, status: JobStatus, name: keyof JobStatus, detail: string): void {
  const field = `status.${name}`;
  if (name === 'conditions') errors.push({ type: 'FieldValueInvalid', field, detail: `Invalid value: ${detail}` });
  else if (status[name] === undefined) required(errors, field, detail);
  else invalid(errors, field, status[name], detail);
}

function validateUncounted({ uncountedTerminatedPods = {} }: JobStatus, errors: Errors): void {
  const seen = new Set<string>();
  for (const list of ['succeeded', 'failed'] as const) {
    for (const [index, uid] of (uncountedTerminatedPods[list] ?? []).entries()) {
      const field = `status.uncountedTerminatedPods.${list}[${index}]`;
      if (uid === '') invalid(errors, field, uid, 'must not be empty');
      else if (seen.has(uid)) duplicate(errors, field, uid);
      seen.add(uid);
    }
  }
}

export function validateJobStatus(job: Job, old: Job, errors: Errors): void {
  const { status = {} } = job;
  for (const name of ['active', 'succeeded', 'failed', 'ready', 'terminating'] as const) {
    validateCount(status[name], `status.${name}`, errors);
  }
  validateUncounted(status, errors);
  const hasChanged = (what: NonNullable<StatusRule['on']>[number]): boolean => {
    if (what === 'finished') return isFinished(job) !== isFinished(old);
    if (/^[A-Z]/.test(what)) return conditionIs(job, what) !== conditionIs(old, what);
    return !equalJson(status[what as keyof JobStatus], old.status?.[what as keyof JobStatus]);
  };
  for (const { on, field, check } of rules) {
    if (on !== undefined && !on.some(hasChanged)) continue;
    const detail = check(job, status);
    if (detail) refuse(errors, status, field, detail);
  }
  validateCourse(job, old, errors);
}

/** Validates a status change: a Job's progress may not be reversed. */
function validateCourse(job: Job, old: Job, errors: Errors): void {
  const [{ status = {}, spec }, { status: before = {} }] = [job, old];
  for (const type of ['Failed', 'Complete', 'FailureTarget']) {
    if (conditionIs(old, type) && !conditionIs(job, type)) {
      refuse(errors, status, 'conditions', `cannot disable the terminal ${type}=True condition`);
    }
  }
  // An Indexed Job whose completions go with its parallelism can be made smaller.
  const mayShrink = spec.completionMode === 'Indexed' && spec.completions === spec.parallelism;
  for (const name of mayShrink ? (['failed'] as const) : (['failed', 'succeeded'] as const)) {
    const count = status[name] ?? 0;
    if (count < (before[name] ?? 0)) invalid(errors, `status.${name}`, count, `cannot decrease the ${name} counter`);
  }
  const { completionTime, startTime } = status;
  if (completionTime !== undefined && before.completionTime !== undefined && completionTime !== before.completionTime) {
    invalid(errors, 'status.completionTime', completionTime, immutableMessage);
  }
  const isResuming = conditionIs(old, 'Suspended') && conditionIs(job, 'Suspended', 'False');
  if (before.startTime !== undefined && startTime !== before.startTime && spec.suspend !== true && !isResuming) {
    invalid(errors, 'status.startTime', startTime ?? null, 'field is immutable for unsuspended job once set');
  }
  const [wasMet, isMet] = [conditionIs(old, 'SuccessCriteriaMet'), conditionIs(job, 'SuccessCriteriaMet')];
  if (wasMet && !isMet) refuse(errors, status, 'conditions', 'cannot disable the SuccessCriteriaMet=True condition');
  if (conditionIs(old, 'Complete') && !wasMet && isMet) {
    const message = 'cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions';
    refuse(errors, status, 'conditions', message);
  }
}
