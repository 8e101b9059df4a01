import { stableMs } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import type { ContainerStateTerminated } from '../../../daemon/apimachinery/types/core-v1.ts';
import { isAboutToRestart } from '../../../daemon/health/rules/progress.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Cause, rated } from '../explanation.ts';
import { explainOutput, explainRunning, lastingRules } from '../output/index.ts';
import { maxLineLength, repeatedLines, searchedLines } from '../settings/log-errors.ts';
import type { Check } from '../walk.ts';
import { age, since } from '../words.ts';
import { limitAtEnd, withLimit } from './container-limits.ts';
import { eventOf, failedRun, logsCommand, restarts, type Subject } from './container-subject.ts';
import { changeTemplate } from './pod-owner.ts';

const shownLines = 5;

const exitCodeMeanings: Readonly<Record<string, string>> = {
  126: 'not executable',
  127: 'command not found',
  134: 'SIGABRT',
  135: 'SIGBUS',
  137: 'SIGKILL',
  139: 'SIGSEGV',
  143: 'SIGTERM',
};

function exitText({ exitCode }: ContainerStateTerminated): string {
  const meaning = own(exitCodeMeanings, String(exitCode));
  return `exit code ${exitCode}${meaning ? ` (${meaning})` : ''}`;
}

export const crashed: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const run = failedRun(subject, walk);
  if (run === undefined) return undefined;
  const previous = status.state?.terminated === undefined;
  const searched = walk.facts.logTail(pod, spec.name, previous, { tailLines: searchedLines });
  const log = searched && [...new Set(searched.slice(-shownLines))];
  const heading = log?.length ? 'last log lines:' : 'it logged nothing';
  const output = log ? [heading, ...log.map((line) => `  ${line}`)] : [];
  const found = { evidence: [...restarts(subject), run.message ?? '', ...output] } as const;
  if (run.exitCode === 0) {
    const summary = `${title} ends with exit code 0 and is restarted each time`;
    const hint = (spec.command ?? spec.args) ? '' : "it has no command, and the image's own may be only a shell; ";
    const next = `${hint}keep its program in the foreground, or run it as a Job`;
    return { ...found, ...rated('ContainerExits'), summary, ...changeTemplate(pod, walk, next) };
  }
  if (isAboutToRestart(pod, status, walk.facts.now))
    return { ...found, ...rated('Restarted/soon'), summary: `${title} restarts after ${exitText(run)}` };
  const warnings = ['ImageArchitectureMismatch', 'ArgumentListTooLong'].map(
    (reason) => eventOf(subject, walk, reason, /^/)?.message ?? '',
  );
  const isFinal = pod.spec.restartPolicy === 'Never' || pod.status?.phase === 'Failed';
  const crash: Cause = {
    ...found,
    ...rated(run.exitCode === 127 ? 'CommandNotFound' : isFinal ? 'ContainerFailed' : 'CrashLoop'),
    summary: `${title} ${isFinal ? 'failed' : 'keeps crashing'} with ${exitText(run)}`,
    evidence: [...found.evidence, ...warnings],
    ...(log?.length === 0
      ? changeTemplate(pod, walk, 'compare command and args with what the image expects, and log to stderr')
      : { next: 'find the first error in its log', command: logsCommand(subject, previous) }),
  };
  return withLimit(explainOutput(crash, subject, searched, walk), limitAtEnd(subject, run), subject, walk);
};

export const restartedLately: Check<Subject> = (subject, walk) => {
  const { facts } = walk;
  const { state, lastState } = subject.status;
  const run = lastState?.terminated;
  if (!run?.finishedAt || state?.running === undefined || since(run.finishedAt, facts) > stableMs) return undefined;
  const restarted: Cause = {
    ...rated('Restarted'),
    summary: `${subject.title} runs again after ${run.reason === 'OOMKilled' ? 'it ran out of memory' : exitText(run)}`,
    evidence: [`${restarts(subject).join()}, last ${age(run.finishedAt, facts)} ago`],
    next: 'read the log of its previous run',
    command: logsCommand(subject, true),
  };
  const read = () => facts.logTail(subject.pod, subject.spec.name, true, { tailLines: searchedLines });
  const explained = explainOutput(restarted, subject, facts.quietly(read), walk, lastingRules);
  const found = withLimit(explained, limitAtEnd(subject, run), subject, walk);
  // One restart is no warning, unless its cause is known to be still there.
  const isLone = found === restarted && subject.status.restartCount === 1 && run.reason !== 'OOMKilled';
  return isLone ? { ...found, ...rated('Restarted/onceWithoutCause') } : found;
};

/** Errors that show that a program lacks something. The word "error" alone is as often about a client. */
const failureText =
  /refused|denied|forbidden|timed out|i\/o timeout|unreachable|no such|bad address|fatal|panic|segmentation fault|out of memory|traceback|uncaught|unhandled|command not found|x509:|verify failed|connection (failed|error)|name resolution|service not known|NOAUTH|cannot|can't|could not|unable to|failed to|authentication failed|WRONGPASS|ENOENT|EACCES|ENOTFOUND|ETIMEDOUT|no space left|read-only file|not (set|defined|exist)|is (required|missing)|\berror\b.*\b(missing|invalid|unknown|must)/i;
const harmlessText =
  /^((?!error|fatal|fail|cannot|unable|could not).){0,60}\b(info|debug|notice)\b|favicon|robots\.txt|HTTP\/[\d.]+" \d{3} /i;

/** A ready container may still fail at its work. */
export const logsErrors: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const { facts } = walk;
  if (!facts.thorough || !status.ready || !status.state?.running) return undefined;
  const bare: Cause = { ...rated('LoggedError'), summary: `${title} is ready, but logs an error` };
  const found = explainRunning(bare, subject, walk);
  if (found !== bare) return found;
  const line = repeatedLines(pod, spec, facts).find(
    (one) => failureText.test(one.slice(0, maxLineLength)) && !harmlessText.test(one),
  );
  const step = { next: 'find the first error in its log', command: logsCommand(subject, false) };
  return line ? { ...bare, evidence: [`it keeps logging: ${line}`], ...step } : undefined;
};
