import {
  type Diagnosis,
  type DiagnosisReason,
  diagnosisOf,
  stableMs,
  startedAfterMs,
} from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { humanDuration } from '../../../daemon/apimachinery/duration.ts';
import type { ContainerStateTerminated } from '../../../daemon/apimachinery/types/core-v1.ts';
import { isAtWork } from '../../../daemon/health/rules/pod-trouble.ts';
import { isUnproven, isWarmingUp } from '../../../daemon/health/rules/progress.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { asAwaited, type Case, type Cause, rated, type Step } from '../explanation.ts';
import { messagePatterns } from '../message-patterns.ts';
import { explainRunning } from '../output/index.ts';
import type { Check, Walk } from '../walk.ts';
import { age, since, some } from '../words.ts';
import { limitAtEnd, withLimit, withLimitNow } from './container-limits.ts';
import { eventOf, failedRun, logsCommand, restarts, type Subject } from './container-subject.ts';
import { diagnosisText, fieldText } from './diagnosis.ts';
import { changeTemplate, hasTimeToStart, topOwner } from './pod-owner.ts';
import {
  allowanceMs,
  declaredPorts,
  handlerText,
  otherPaths,
  overlongWait,
  type ProbeField,
  portDoubts,
  portOf,
  probeFields,
} from './probe-spec.ts';

const probes: Readonly<Record<ProbeField, { readonly id: Case; readonly kind: string }>> = {
  startupProbe: { id: 'StartupProbe', kind: 'startup' },
  livenessProbe: { id: 'LivenessProbe', kind: 'liveness' },
  readinessProbe: { id: 'ReadinessProbe', kind: 'readiness' },
};

/** Waiting does not mend these. */
const lastingReasons: readonly DiagnosisReason[] = [
  'UnknownPort',
  'WrongScheme',
  'CommandNotFound',
  'NotExecutable',
  'InterpreterNotFound',
  'WindowsLineEnds',
  'NoInterpreterLine',
  'WrongArchitecture',
];

const probeOf = ({ field }: Diagnosis): ProbeField | undefined => probeFields.find((one) => field.startsWith(one));

function failureOf({ pod, spec }: Subject, field: ProbeField): Diagnosis | undefined {
  const diagnosis = diagnosisOf(pod, 'ProbeFailed', spec.name);
  return diagnosis && probeOf(diagnosis) === field ? diagnosis : undefined;
}

/** Follows the name of the probe. A pod of a test cluster can fail a probe that its spec lacks. */
function probeText({ pod, spec }: Subject, field: ProbeField, diagnosis: Diagnosis | undefined): string {
  if (diagnosis !== undefined) return ` ${diagnosisText(diagnosis, pod, spec)}`;
  return spec[field] ? ` (${field}: ${handlerText(spec[field])})` : '';
}

function lastOutput(subject: Subject, walk: Walk, field: ProbeField): string[] {
  const event = eventOf(subject, walk, 'Unhealthy', messagePatterns.probe[field].failed);
  if (event === undefined) return [];
  const output = (event.message ?? '').replace(messagePatterns.probe.beforeOutput, '').trim();
  return [`last output, ${age(new Date(lastSeen(event)).toISOString(), walk.facts)} ago: ${output || '(none)'}`];
}

/** Evidence from the spec that the diagnosed field is wrong. `isDecisive`: waiting longer cannot help. */
function doubts(subject: Subject, walk: Walk, field: ProbeField, diagnosis: Diagnosis | undefined) {
  const { spec, pod, status } = subject;
  const [, port] =
    (spec[field]?.exec && /(?:127\.0\.0\.1|localhost):(\d+)/.exec(lastOutput(subject, walk, field).join())) || [];
  if (port !== undefined && status.state?.running && !declaredPorts(spec).includes(Number(port))) {
    const open = walk.facts.listeningPorts(pod)?.map((one) => one.port) ?? [];
    if (!open.includes(Number(port)) && declaredPorts(spec).some((one) => open.includes(one)))
      return {
        evidence: [`the command tries port ${port}, but the program listens on ${some(open)}`],
        isDecisive: true,
      };
  }
  if (diagnosis?.reason === 'PathNotFound') {
    const { evidence, isNear } = otherPaths(spec, field);
    return { evidence, isDecisive: isNear && field !== 'readinessProbe' };
  }
  const evidence = diagnosis === undefined || diagnosis.field.endsWith('.port') ? portDoubts(spec, field) : [];
  return { evidence, isDecisive: diagnosis !== undefined && lastingReasons.includes(diagnosis.reason) };
}

/** The one port that the container declares and listens on, if the probe has another. */
function meantPort({ pod, spec, status }: Subject, walk: Walk, field: ProbeField): number | undefined {
  const declared = declaredPorts(spec);
  if (declared.length !== 1 || portDoubts(spec, field).length === 0 || !status.state?.running) return undefined;
  const listening = walk.facts.listeningPorts(pod)?.filter(({ protocol, loopback }) => protocol === 'TCP' && !loopback);
  return listening?.length === 1 && listening[0]?.port === declared[0] ? declared[0] : undefined;
}

/** Without a diagnosis, what the pod listens on has to be asked. */
function listeners({ pod, spec }: Subject, { facts }: Walk, field: ProbeField): string[] {
  const ports = portOf(spec[field])
    ? facts.listeningPorts(pod)?.filter(({ protocol }) => protocol === 'TCP')
    : undefined;
  const texts = ports?.map(({ port, loopback }) => `${port}${loopback ? ' (loopback only)' : ''}`);
  return texts ? [`TCP ports that the pod listens on: ${some(texts, 8) || 'none'}`] : [];
}

function stepFor(subject: Subject, walk: Walk, field: ProbeField, diagnosis: Diagnosis | undefined, more = ''): Step {
  const { pod, spec, status } = subject;
  if (diagnosis === undefined || diagnosis.reason === 'Unhealthy')
    return {
      next: `${diagnosis?.remedy ?? "compare the probe's output with the program's log"}${more}`,
      command: logsCommand(subject, status.state?.waiting !== undefined),
    };
  const [, handler, key] = diagnosis.field.split('.');
  // A Service may use the missing name too. With a number in the probe, the rollout would go on and leave it no endpoint.
  const port = key === 'port' && diagnosis.reason !== 'UnknownPort' ? meantPort(subject, walk, field) : undefined;
  if (port === undefined) return changeTemplate(pod, walk, diagnosis.remedy + more);
  const list = pod.spec.containers.includes(spec) ? 'containers' : 'initContainers';
  const patch = { [list]: [{ name: spec.name, [field]: { [handler!]: { port } } }] };
  return changeTemplate(pod, walk, `set ${diagnosis.field} to ${port}`, patch);
}

/** The probe that has ended a run: by the kubelet's diagnosis, or else by its event. */
function killerOf(subject: Subject, walk: Walk, run: ContainerStateTerminated): [ProbeField, Diagnosis?] | undefined {
  const diagnosis = diagnosisOf(subject.pod, 'KilledByProbe', subject.spec.name);
  const named = diagnosis && probeOf(diagnosis);
  if (named && Date.parse(diagnosis.time) >= Date.parse(run.startedAt ?? '')) return [named, diagnosis];
  // Repeated events are throttled, so a run that ended as killed ones do may have none of its own.
  const slackMs = [0, 137, 143].includes(run.exitCode) ? stableMs : 0;
  const field = (['startupProbe', 'livenessProbe'] as const).find((one) => {
    const killing = eventOf(subject, walk, 'Killing', messagePatterns.probe[one].killed);
    return killing !== undefined && lastSeen(killing) >= Date.parse(run.startedAt ?? '') - slackMs;
  });
  return field && [field];
}

function killedRun(subject: Subject, walk: Walk): ContainerStateTerminated | undefined {
  const { state, lastState, started, ready } = subject.status;
  const run = lastState?.terminated;
  const isSuspect = started === false || (isUnproven(subject.status, walk.facts.now) && !ready);
  return failedRun(subject, walk) ?? (state?.running && isSuspect ? run : undefined);
}

export const killedByProbe: Check<Subject> = (subject, walk) => {
  const run = killedRun(subject, walk);
  const [field, diagnosis] = (run && killerOf(subject, walk, run)) ?? [];
  if (field === undefined) return undefined;
  const { id, kind } = probes[field];
  const { evidence, isDecisive } = doubts(subject, walk, field, diagnosis);
  const probe = subject.spec[field];
  const ifSlow = field === 'startupProbe' ? 'raise startupProbe.failureThreshold' : 'add a startupProbe';
  const mayBeSlow = !isDecisive && evidence.length === 0 && (field === 'startupProbe' || !subject.spec.startupProbe);
  const allowance =
    probe &&
    `the probe allows ${humanDuration(allowanceMs(probe))} by its initialDelaySeconds, periodSeconds and failureThreshold`;
  const killed: Cause = {
    ...rated(id),
    summary: `${subject.title} is killed because its ${kind} probe fails${probeText(subject, field, diagnosis)}`,
    evidence: [
      ...lastOutput(subject, walk, field),
      ...evidence,
      ...(mayBeSlow && allowance ? [allowance] : []),
      ...restarts(subject),
    ],
    ...stepFor(subject, walk, field, diagnosis, mayBeSlow ? `; if it only starts slowly, ${ifSlow}` : ''),
  };
  return isDecisive ? killed : withLimit(killed, limitAtEnd(subject, run), subject, walk);
};

function waitsTooLong(subject: Subject, walk: Walk, field: ProbeField): Cause | undefined {
  const { pod, spec, title, status } = subject;
  const key = overlongWait(spec[field]);
  const seconds = (key && spec[field]?.[key]) || 0;
  const ageMs = since(status.state?.running?.startedAt, walk.facts);
  // The first try may be in flight, and after the delay the probe speaks for itself.
  const firstTryMs = (spec[field]?.initialDelaySeconds ?? 0) * 1000;
  if (key === undefined || (key === 'periodSeconds' ? ageMs < firstTryMs + startedAfterMs : ageMs > firstTryMs))
    return undefined;
  return {
    ...rated(probes[field].id),
    summary: `${title} is not ready because its ${probes[field].kind} probe waits ${humanDuration(seconds * 1000)} (${fieldText(`${field}.${key}`, pod, spec)})`,
    evidence: lastOutput(subject, walk, field),
    ...changeTemplate(pod, walk, `lower ${field}.${key}, which is in seconds and not in milliseconds`),
  };
}

export const notReady: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  if (status.state?.running === undefined || status.ready) return undefined;
  const field = spec.startupProbe !== undefined && status.started !== true ? 'startupProbe' : 'readinessProbe';
  const output = lastOutput(subject, walk, field);
  if (spec[field] === undefined && output.length === 0) return undefined;
  if (field === 'readinessProbe' && isAtWork(pod))
    return { ...rated('ReadinessProbe/ofJob'), summary: `${title} runs, but is not ready`, evidence: output };
  const overlong = waitsTooLong(subject, walk, field);
  if (overlong !== undefined) return overlong;
  const { id, kind } = probes[field];
  const diagnosis = failureOf(subject, field);
  const probe = probeText(subject, field, diagnosis);
  const { evidence, isDecisive } = doubts(subject, walk, field, diagnosis);
  const hasOtherPort = diagnosis?.reason === 'ConnectionRefused' && meantPort(subject, walk, field) !== undefined;
  if (!isDecisive && !hasOtherPort && hasTimeToStart(pod, walk.facts)) {
    const summary = `${title} ${field === 'readinessProbe' ? 'has just started and ' : ''}has not passed its ${kind} probe yet${probe}`;
    return asAwaited({ ...rated(id), summary, evidence: [...output, ...evidence] });
  }
  if (status.restartCount > 0 && diagnosis === undefined && isUnproven(status, walk.facts.now))
    return {
      ...rated(id),
      summary: `${title} has restarted, and has not passed its ${kind} probe yet${probe}`,
      evidence: [...output, ...restarts(subject)],
      next: 'read the log of its previous run',
      command: logsCommand(subject, true),
    };
  const unready: Cause = {
    ...rated(id),
    summary: diagnosis
      ? `${title} gets no traffic because it fails its ${kind} probe${probe}`
      : `${title} fails its ${kind} probe${probe}, so it gets no traffic`,
    evidence: [...output, ...evidence, ...(diagnosis ? [] : listeners(subject, walk, field))],
    ...stepFor(subject, walk, field, diagnosis),
  };
  if (isDecisive || hasOtherPort) return unready;
  const explained = withLimitNow(explainRunning(unready, subject, walk), subject, walk);
  if (explained !== unready || evidence.length > 0 || !isWarmingUp(pod, topOwner(pod, walk.facts), walk.facts.now))
    return explained;
  return asAwaited({ ...unready, summary: `${title} has not passed its ${kind} probe yet${probe}` });
};

/** A probe that cannot be carried out neither fails nor succeeds, so a liveness probe then guards nothing. */
export const idleProbe: Check<Subject> = (subject, walk) => {
  const diagnosis = subject.status.state?.running && failureOf(subject, 'livenessProbe');
  if (!diagnosis || !lastingReasons.includes(diagnosis.reason)) return undefined;
  return {
    ...rated('LivenessProbe/idle'),
    summary: `${subject.title} has a liveness probe that cannot work${probeText(subject, 'livenessProbe', diagnosis)}`,
    ...stepFor(subject, walk, 'livenessProbe', diagnosis),
  };
};
