import { parseSchedule, ScheduleError } from '../../../apimachinery/cron/parse-schedule.ts';
import { canonicalTimeZone } from '../../../apimachinery/cron/time-zone.ts';
import { copyJson } from '../../../apimachinery/json-value.ts';
import { labelSelectorMatcher } from '../../../apimachinery/label-selector.ts';
import { dns1123Label } from '../../../apimachinery/name-syntax.ts';
import type { CronJob, Job, JobSpec } from '../../../apimachinery/types/batch-v1.ts';
import type { PodSpec } from '../../../apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../../apimachinery/types/meta-v1.ts';
import { keepSelector, validateCount, validateImmutable } from '../apps/workloads.ts';
import { validatePodTemplate } from '../core/pod-spec.ts';
import { validateDomainPath } from '../domain-path.ts';
import { type Errors, invalid, notSupported, required, tooLong, validateChoice } from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';
import { validatePodFailurePolicy, validateSuccessPolicy } from './job-policies.ts';

/** The most parallel pods of an Indexed Job. More would make the list of completed indexes too long. */
const mostIndexedPods = 100_000;
/** Above so many completions with a limit for each index, fewer pods at once and fewer failures are allowed. */
const manyCompletions = 100_000;
const mostOfMany = 10_000;
const mostManagerName = 63;
const mostCronJobName = 52;

function validateIndexed(spec: JobSpec, field: string, errors: Errors): void {
  const { completions, parallelism = 0, maxFailedIndexes, backoffLimitPerIndex } = spec;
  const atMost = (name: 'parallelism' | 'maxFailedIndexes', most: number, when = '') => {
    if ((spec[name] ?? 0) > most)
      invalid(errors, `${field}.${name}`, spec[name], `must be less than or equal to ${most}${when}`);
  };
  if (completions === undefined) required(errors, `${field}.completions`, 'when completion mode is Indexed');
  if (parallelism > mostIndexedPods) atMost('parallelism', mostIndexedPods, ' when completion mode is Indexed');
  if (completions !== undefined && maxFailedIndexes !== undefined && maxFailedIndexes > completions) {
    invalid(errors, `${field}.maxFailedIndexes`, maxFailedIndexes, 'must be less than or equal to completions');
  }
  atMost('maxFailedIndexes', mostIndexedPods);
  if ((completions ?? 0) <= manyCompletions || backoffLimitPerIndex === undefined) return;
  if (maxFailedIndexes === undefined) {
    required(errors, `${field}.maxFailedIndexes`, `must be specified when completions is above ${manyCompletions}`);
  }
  const when = ` when completions are above ${manyCompletions} and used with backoff limit per index`;
  atMost('parallelism', mostOfMany, when);
  atMost('maxFailedIndexes', mostOfMany, when);
}

function validateManager(name: string, field: string, errors: Errors): void {
  validateDomainPath(name, field, errors);
  if (name.length > mostManagerName) tooLong(errors, field, mostManagerName);
}

function validateJobSpec(spec: JobSpec, field: string, errors: Errors): void {
  for (const name of [
    'parallelism',
    'completions',
    'activeDeadlineSeconds',
    'backoffLimit',
    'ttlSecondsAfterFinished',
    'backoffLimitPerIndex',
    'maxFailedIndexes',
  ] as const) {
    validateCount(spec[name], `${field}.${name}`, errors);
  }
  if (spec.maxFailedIndexes !== undefined && spec.backoffLimitPerIndex === undefined) {
    required(errors, `${field}.backoffLimitPerIndex`, 'when maxFailedIndexes is specified');
  }
  if (spec.managedBy !== undefined) validateManager(spec.managedBy, `${field}.managedBy`, errors);
  if (spec.completionMode === 'Indexed') validateIndexed(spec, field, errors);
  else if (spec.completionMode !== 'NonIndexed') {
    notSupported(errors, `${field}.completionMode`, spec.completionMode, ['NonIndexed', 'Indexed']);
  } else {
    for (const name of ['backoffLimitPerIndex', 'maxFailedIndexes'] as const) {
      if (spec[name] !== undefined) invalid(errors, `${field}.${name}`, spec[name], 'requires indexed completion mode');
    }
  }
  if (spec.podFailurePolicy !== undefined) validatePodFailurePolicy(spec, `${field}.podFailurePolicy`, errors);
  if (spec.successPolicy !== undefined) validateSuccessPolicy(spec, `${field}.successPolicy`, errors);
  const replacements = spec.podFailurePolicy === undefined ? ['Failed', 'TerminatingOrFailed'] : ['Failed'];
  validateChoice(spec.podReplacementPolicy, replacements, `${field}.podReplacementPolicy`, errors);
  validatePodTemplate(spec.template, `${field}.template`, errors);
  const { restartPolicy } = spec.template.spec;
  const at = `${field}.template.spec.restartPolicy`;
  if (!restartPolicy || restartPolicy === 'Always') {
    required(errors, at, 'valid values: "OnFailure", "Never"');
  } else if (restartPolicy !== 'OnFailure' && restartPolicy !== 'Never') {
    notSupported(errors, at, restartPolicy, ['OnFailure', 'Never']);
  } else if (spec.podFailurePolicy !== undefined && restartPolicy !== 'Never') {
    invalid(errors, at, restartPolicy, 'only "Never" is supported when podFailurePolicy is specified');
  }
}

/** Labels and selector that the server made must be as it made them. */
function validateGenerated({ metadata, spec }: Job, labels: Record<string, string>, errors: Errors, old?: Job): void {
  const { uid = '', name = '' } = metadata;
  const generated = {
    'controller-uid': uid,
    'job-name': name,
    'batch.kubernetes.io/controller-uid': uid,
    'batch.kubernetes.io/job-name': name,
  };
  // A Job from before Kubernetes 1.27 has no labels with the prefix.
  const isOlder =
    old !== undefined && old.spec.template.metadata?.labels?.['batch.kubernetes.io/job-name'] === undefined;
  for (const [key, value] of Object.entries(generated)) {
    if (isOlder && key.includes('/')) continue;
    const field = `spec.template.metadata.labels[${key}]`;
    if (labels[key] === undefined) required(errors, field, `must be '${value}'`);
    else if (labels[key] !== value) invalid(errors, field, labels, `must be '${value}'`);
  }
  if (isSelector(spec.selector) && !labelSelectorMatcher(spec.selector).matches(generated)) {
    invalid(errors, 'spec.selector', spec.selector, '`selector` not auto-generated');
  }
}

/** Whether there is a selector that can be asked; a malformed one is refused for what it is. */
function isSelector(selector: LabelSelector | undefined): selector is LabelSelector {
  const problems: Errors = [];
  validateLabelSelector(selector, '', problems);
  return selector !== undefined && problems.length === 0;
}

export function validateJob(job: Job, errors: Errors): void {
  const { spec } = job;
  if (spec.manualSelector !== true) validateGenerated(job, spec.template.metadata?.labels ?? {}, errors);
  validateSelectingSpec(spec, errors);
  validateIndexedName(job, errors);
}

function validateSelectingSpec(spec: JobSpec, errors: Errors): void {
  validateJobSpec(spec, 'spec', errors);
  if (spec.selector === undefined) required(errors, 'spec.selector');
  const before = errors.length;
  validateLabelSelector(spec.selector, 'spec.selector', errors);

  const labels = spec.template.metadata?.labels ?? {};
  if (errors.length === before && !labelSelectorMatcher(spec.selector).matches(labels)) {
    invalid(
      errors,
      'spec.template.metadata.labels',
      spec.template.metadata?.labels,
      '`selector` does not match template `labels`',
    );
  }
}

/** Pods of an Indexed job are named after it and their index. */
function validateIndexedName({ metadata: { name = '' }, spec }: Job, errors: Errors): void {
  const longest = `${name}-${(spec.completions ?? 0) - 1}`;
  if (spec.completionMode === 'Indexed' && (spec.completions ?? 0) > 0 && dns1123Label(longest).length > 0) {
    invalid(errors, 'metadata.name', name, `will not able to create pod with invalid DNS label: ${longest}`);
  }
}

export function validateJobUpdate(job: Job, old: Job, errors: Errors): void {
  if (job.spec.manualSelector !== true) validateGenerated(job, job.spec.template.metadata?.labels ?? {}, errors, old);
  validateSelectingSpec(job.spec, errors);
  const { completions, parallelism } = job.spec;
  if (job.spec.completionMode !== 'Indexed') {
    validateImmutable(completions, old.spec.completions, 'spec.completions', errors);
  } else if (completions !== undefined && completions !== old.spec.completions && completions !== parallelism) {
    invalid(errors, 'spec.completions', completions, 'can only be modified in tandem with spec.parallelism');
  }
  keepSelector(job.spec.selector, old.spec.selector, errors);
  if (isAtRest(old)) {
    const now = job.spec.template.spec;
    validateImmutable(now, withMutableParts(old.spec.template.spec, now), 'spec.template.spec', errors);
  } else validateImmutable(job.spec.template, old.spec.template, 'spec.template', errors);
  for (const name of [
    'completionMode',
    'podFailurePolicy',
    'backoffLimitPerIndex',
    'managedBy',
    'successPolicy',
  ] as const) {
    validateImmutable(job.spec[name], old.spec[name], `spec.${name}`, errors);
  }
  validateIndexedName(job, errors);
}

/** Whether the Job is suspended and has no pods. Its pods' placement and resources may then still change. */
function isAtRest({ spec, status = {} }: Job): boolean {
  const isSuspended = status.conditions?.some(
    (condition) => condition.type === 'Suspended' && condition.status === 'True',
  );
  return spec.suspend === true && !status.active && (status.startTime === undefined || isSuspended === true);
}

/** The old pod with what may change as it is in the new one. */
function withMutableParts(old: PodSpec, now: PodSpec): PodSpec {
  const spec = copyJson(old);
  adopt(spec, now, ['nodeSelector', 'tolerations', 'schedulingGates']);
  const affinity = { ...spec.affinity };
  adopt(affinity, now.affinity ?? {}, ['nodeAffinity']);
  if (now.affinity !== undefined || Object.keys(affinity).length > 0) spec.affinity = affinity;
  else delete spec.affinity;
  for (const list of ['containers', 'initContainers'] as const) {
    const [before = [], after = []] = [spec[list], now[list]];
    if (before.length !== after.length) continue;
    for (const [index, container] of before.entries()) {
      if (container.name === after[index]!.name) adopt(container, after[index]!, ['resources']);
    }
  }
  return spec;
}

/** Takes over fields, or that they are not there. */
function adopt<T extends object>(target: T, source: T, names: readonly (keyof T)[]): void {
  for (const name of names) {
    if (source[name] === undefined) delete target[name];
    else target[name] = source[name];
  }
}

export function validateCronJob(cronJob: CronJob, errors: Errors): void {
  validateCronJobSpec(cronJob, errors);
  const { name = '' } = cronJob.metadata;
  if (name.length > mostCronJobName) {
    invalid(errors, 'metadata.name', name, `must be no more than ${mostCronJobName} characters`);
  }
}

function validateCronJobSpec({ spec }: CronJob, errors: Errors, old?: CronJob): void {
  if (!spec.schedule) required(errors, 'spec.schedule');
  else {
    try {
      parseSchedule(spec.schedule);
    } catch (error) {
      if (!(error instanceof ScheduleError)) throw error;
      invalid(errors, 'spec.schedule', spec.schedule, error.message);
    }
    if (spec.schedule.includes('TZ')) {
      // A schedule from before there was a field may keep its time zone.
      const isKept = old?.spec.schedule.includes('TZ') === true;
      const why = isKept
        ? spec.timeZone !== undefined && 'cannot use both timeZone field and TZ or CRON_TZ in schedule'
        : 'cannot use TZ or CRON_TZ in schedule, use timeZone field instead';
      if (why) invalid(errors, 'spec.schedule', spec.schedule, why);
    }
  }
  validateCount(spec.startingDeadlineSeconds, 'spec.startingDeadlineSeconds', errors);
  if (spec.timeZone !== undefined && spec.timeZone !== old?.spec.timeZone) validateTimeZone(spec.timeZone, errors);
  if (!['Allow', 'Forbid', 'Replace'].includes(spec.concurrencyPolicy ?? '')) {
    notSupported(errors, 'spec.concurrencyPolicy', spec.concurrencyPolicy, ['Allow', 'Forbid', 'Replace']);
  }
  const template = spec.jobTemplate.spec;
  if (template !== undefined) {
    validateJobSpec({ completionMode: 'NonIndexed', ...template }, 'spec.jobTemplate.spec', errors);
    if (template.selector !== undefined) {
      invalid(errors, 'spec.jobTemplate.spec.selector', template.selector, '`selector` will be auto-generated');
    }
    if (template.manualSelector === true) {
      notSupported(errors, 'spec.jobTemplate.spec.manualSelector', true, ['nil', 'false']);
    }
  }
  validateCount(spec.successfulJobsHistoryLimit, 'spec.successfulJobsHistoryLimit', errors);
  validateCount(spec.failedJobsHistoryLimit, 'spec.failedJobsHistoryLimit', errors);
}

function validateTimeZone(zone: string, errors: Errors): void {
  if (zone === '') {
    invalid(errors, 'spec.timeZone', zone, 'timeZone must be nil or non-empty string');
  } else if (zone.toLowerCase() === 'local') {
    invalid(
      errors,
      'spec.timeZone',
      zone,
      'timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones',
    );
  } else if (canonicalTimeZone(zone) !== zone) invalid(errors, 'spec.timeZone', zone, `unknown time zone ${zone}`);
}

/** A name that is too long for its jobs is refused at creation alone. */
export function validateCronJobUpdate(cronJob: CronJob, old: CronJob, errors: Errors): void {
  validateCronJobSpec(cronJob, errors, old);
}
