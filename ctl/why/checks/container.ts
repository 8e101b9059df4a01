import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import type {
  Container,
  ContainerStateTerminated,
  ContainerStatus,
  Event,
  Pod,
  Probe,
} from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { registryAdvice, shortNameAdvice } from '../../../daemon/kubelet/images/image-advice.ts';
import { registryOf } from '../../../daemon/kubelet/images/reference.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { type Advice, adviceFor } from '../advice.ts';
import type { CauseId, Finding } from '../explanation.ts';
import { warning } from '../explanation.ts';
import { explainOutput, lastingRules, searchedLines } from '../output/index.ts';
import { withoutSecretValues } from '../secret-values.ts';
import { type Check, findingsOf, firstOf, type Walk } from '../walk.ts';
import { age, commandFor, count, since, some } from '../words.ts';
import { changeTemplate, topOwner } from './pod-owner.ts';
import { checkScriptMode } from './script-mode.ts';
import { checkVariables } from './variables.ts';

/** A run that lasted this long was no part of a crash loop: the kubelet's back-off starts again. */
const stableMs = 600_000;
/** A run that is younger than this has not shown that a crash loop is over. */
const provingMs = 10_000;
const shownLines = 5;
/** What a running container logged before this may be over. */
const recentLog = { tailLines: searchedLines, sinceSeconds: 120 };

interface Subject {
  readonly pod: Pod;
  readonly spec: Container;
  readonly status: ContainerStatus;
  /** `container web` or `init container migrate`. */
  readonly title: string;
  /** It is restarted even after exit code 0. */
  readonly runsForever: boolean;
}

const durationOf = ({ startedAt, finishedAt }: ContainerStateTerminated): number =>
  Date.parse(finishedAt ?? '') - Date.parse(startedAt ?? '') || 0;

/** The run whose end is the container's present trouble. A container in a crash loop also runs, for moments. */
function failedRun({ status, runsForever }: Subject, { facts }: Walk): ContainerStateTerminated | undefined {
  const { running, terminated } = status.state ?? {};
  const run = terminated ?? status.lastState?.terminated;
  if (run === undefined || (run.exitCode === 0 && !runsForever && run.reason !== 'OOMKilled')) return undefined;
  if (running === undefined) return run;
  const lasted = durationOf(run);
  const isLooping = status.restartCount >= 2 && lasted < stableMs;
  return isLooping && since(running.startedAt, facts) < Math.max(provingMs, 1.5 * lasted) ? run : undefined;
}

const eventOf = ({ pod, spec }: Subject, { facts }: Walk, reason: string, text: RegExp): Event | undefined =>
  facts
    .events(pod)
    .find(
      (event) =>
        event.reason === reason &&
        event.involvedObject.fieldPath?.endsWith(`{${spec.name}}`) &&
        text.test(event.message ?? ''),
    );

const logsCommand = ({ pod, spec }: Subject, previous: boolean): string =>
  commandFor(pod, 'balsactl logs', pod.metadata.name, '-c', spec.name, ...(previous ? ['-p'] : []));

const restarts = ({ status }: Subject): string[] =>
  status.restartCount > 0 ? [`restarted ${count(status.restartCount, 'time')}`] : [];

const imageAdvice: Advice = [
  [/^InvalidImageName/, 'correct the name of the image'],
  [/^ErrImageNeverPull/, 'load the image with balsactl image import, or change imagePullPolicy'],
  [/toomanyrequests|Too Many Requests/i, 'log in to the registry with imagePullSecrets, or use a mirror'],
  [
    /denied|forbidden|authoriz|authentication required/i,
    "correct the image's name; if it is private, name a docker-registry Secret in imagePullSecrets",
  ],
  [
    /not found|manifest unknown|no match for platform|no matching manifest|no image found in/i,
    "correct the image's name or tag, or push the image",
  ],
  [/dial |no such host|timeout|lookup /i, "check the registry's name, and that the node can reach it"],
];

/** Failed pulls that no change of the pod mends. */
function nodeAdvice({ pod, spec }: Subject, { facts }: Walk): Advice {
  const registry = registryOf(spec.image ?? '');
  const node = facts.get(nodes, undefined, pod.spec.nodeName ?? '', { quiet: true });
  const [runtimeName = ''] = node?.status?.nodeInfo?.containerRuntimeVersion.split(':') ?? [];
  const { plainHttp, privateCa } = registryAdvice(runtimeName, registry);
  return [
    shortNameAdvice,
    [/no space left/, "free space on the file system that has the node's images"],
    [/HTTP response to HTTPS/, `the registry speaks plain HTTP: ${plainHttp}`],
    [/x509|certificate/i, `give the registry a valid certificate, or ${privateCa}`],
  ];
}

const imagePull: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const { reason = '', message = '' } = status.state?.waiting ?? {};
  if (!/Image|RegistryUnavailable/.test(reason)) return undefined;
  const told = message.includes('ErrImagePull: ') || reason !== 'ImagePullBackOff';
  const said = told ? message : (eventOf(subject, walk, 'Failed', /^Failed to pull/)?.message ?? message);
  const error = said.replace(
    /^.*(ErrImagePull: |rpc error: code = \w+ desc = |failed to resolve reference "[^"]*": )/,
    '',
  );
  const secrets = walk.facts.events(pod).find((event) => event.reason === 'FailedToRetrieveImagePullSecret');
  const onNode = adviceFor(nodeAdvice(subject, walk), error);
  return {
    id: 'ImagePull',
    severity: 'fault',
    summary: `${title} cannot get its image ${spec.image}`,
    evidence: [error, secrets?.message ?? ''],
    ...(onNode
      ? { next: onNode }
      : changeTemplate(
          pod,
          walk,
          adviceFor(imageAdvice, `${reason} ${error}`) ??
            'name an image that this node can pull, or load it with balsactl image import',
        )),
  };
};

/** By what the kubelet or the runtime says of a container that it could not start. */
const startErrors: readonly (readonly [RegExp, CauseId, string, string])[] = [
  [
    /runAsNonRoot|breaks non-root/,
    'RunAsNonRoot',
    'has runAsNonRoot, but no numeric user other than root',
    'set securityContext.runAsUser to a number above 0, or use an image with such a user',
  ],
  [/couldn't find key/, 'MissingKey', 'needs a key that does not exist', 'add the key, or correct the reference'],
  [
    /^configmaps? ".*" not found/,
    'MissingConfigMap',
    'needs a ConfigMap that does not exist',
    'create it, or correct the name',
  ],
  [/^secrets? ".*" not found/, 'MissingSecret', 'needs a Secret that does not exist', 'create it, or correct the name'],
  [
    /executable file.* not found|exec: .*no such file or directory/,
    'CommandNotFound',
    'cannot start: its command is not found',
    'correct command or args; each word is an entry of its own, and no shell reads them',
  ],
  [
    /OOM-killed|memory limit could be too low/,
    'OOMKilled',
    'runs out of memory before it starts',
    'raise resources.limits.memory',
  ],
];

const startAdvice: Advice = [
  [
    /exec: .*(permission denied|is a directory)|is not (executable|a regular file)/,
    'let command name an executable file: chmod +x it in the image, or put its interpreter first',
  ],
  [
    /not a directory/i,
    'mount a single file with subPath, which must be a key of the volume, and a directory only on a directory',
  ],
  [
    /read-only file system/i,
    'move the mountPath out of the read-only volume, or join both sources in a projected volume',
  ],
  [/subPath/i, 'set subPath to a relative path that is in the volume'],
  [/no command specified/, 'set command: the image has no entrypoint'],
  [/chdir/, "set workingDir to a directory that the container's user may enter"],
  [/no users found|unable to find user/, 'set securityContext.runAsUser to a number'],
  [/seccomp|apparmor/i, 'install that profile on the node, or use the type RuntimeDefault'],
  [/hook/i, 'make the command of lifecycle.postStart succeed, or remove the hook'],
  [/^/, 'the runtime refuses the container: take out its securityContext, mounts and limits in turn, until it starts'],
];

/** By the last lines of a container's log. */
const crashAdvice: Advice = [
  [/exec format error/i, "build the image for the node's architecture, or begin the script with a #! line"],
  [
    /^exec \S+ no such file|exec container process \(missing dynamic library/m,
    'give the script Unix line ends, and an interpreter that is in the image',
  ],
  [/read-only file system/i, 'mount an emptyDir where the program writes'],
  [/address (already )?in use/i, 'give it another port: the containers of a pod share theirs'],
  [/: (command )?not found$/m, 'correct the name of the command, or use an image that has it'],
];

const cannotStart: Check<Subject> = (subject, walk) => {
  const { waiting } = subject.status.state ?? {};
  const run = failedRun(subject, walk);
  const failure = waiting?.reason?.endsWith('Error') ? waiting : run?.reason === 'StartError' ? run : undefined;
  if (failure === undefined) return undefined;
  const message = (failure.message ?? '').replace(
    /^.*(OCI runtime create failed|unable to start container process|during container init): /,
    '',
  );
  const [, id = 'CannotStart', what = 'cannot start', next = adviceFor(startAdvice, message)!] =
    startErrors.find(([pattern]) => pattern.test(message)) ?? [];
  const evidence = [message.replace(/: unknown$| \(pod: .*\)$/, '')];
  const { pod, spec, title } = subject;
  const ofScript = /^(exec|the path)/.test(message) ? checkScriptMode(pod, spec, evidence, walk) : undefined;
  return (
    ofScript ??
    explainOutput(
      { id, severity: 'fault', summary: `${title} ${what}`, evidence, ...changeTemplate(pod, walk, next) },
      subject,
      evidence,
      walk,
    )
  );
};

const outOfMemory: Check<Subject> = (subject, walk) => {
  if (failedRun(subject, walk)?.reason !== 'OOMKilled') return undefined;
  const limit = subject.spec.resources?.limits?.['memory'] ?? subject.pod.spec.resources?.limits?.['memory'];
  return {
    id: 'OOMKilled',
    severity: 'fault',
    summary: `${subject.title} was killed for lack of memory (OOMKilled), ${limit ? `at its limit of ${limit}` : 'without a limit of its own'}`,
    evidence: restarts(subject),
    ...changeTemplate(
      subject.pod,
      walk,
      limit
        ? 'raise resources.limits.memory, or make the program use less'
        : 'the node ran out of memory: set resources.requests.memory to what the program needs',
    ),
  };
};

function handlerText({ httpGet, tcpSocket, grpc, exec }: Probe): string {
  if (httpGet) return `GET ${httpGet.path ?? '/'} on port ${httpGet.port}`;
  if (exec) return `exec ${exec.command?.join(' ').replace(/\s+/g, ' ').slice(0, 80)}`;
  return tcpSocket ? `TCP port ${tcpSocket.port}` : `gRPC on port ${grpc?.port}`;
}

/** A pod of a test cluster can fail a probe that its spec lacks. */
const probeText = (probe: Probe | undefined): string => (probe ? ` (${handlerText(probe)})` : '');

/** The time from a container's start until a probe that never succeeds has failed often enough. */
const allowanceMs = ({ initialDelaySeconds = 0, periodSeconds = 10, failureThreshold = 3 }: Probe): number =>
  (initialDelaySeconds + periodSeconds * failureThreshold) * 1000;

function probeOutput(subject: Subject, walk: Walk, kind: string): string[] {
  const event = eventOf(subject, walk, 'Unhealthy', new RegExp(`^${kind} probe`, 'i'));
  if (event === undefined) return [];
  const output = (event.message ?? '').replace(/^\w+ probe (failed|errored[^:]*): ?/, '').trim();
  return [`last output, ${age(new Date(lastSeen(event)).toISOString(), walk.facts)} ago: ${output || '(none)'}`];
}

/** By a probe's last output. */
const probeAdvice: Advice = [
  [/statuscode: 404/, "set the probe's path to one that the program serves"],
  [/statuscode: 40[13]/, 'probe a path that needs no login, or use tcpSocket'],
  [
    /statuscode: 400|HTTP response to HTTPS|malformed HTTP/,
    "set the probe's scheme and Host header to those that the program expects",
  ],
  [/connection refused/, "set the probe's port to the program's, and make that listen on 0.0.0.0"],
  [/timeout|timed out|deadline exceeded/i, "raise the probe's timeoutSeconds"],
  [/executable file.* not found/, 'probe with a command that is in the image, or use httpGet'],
];

const killingProbes = [
  { id: 'StartupProbe', kind: 'startup', field: 'startupProbe', ifSlow: 'raise its failureThreshold' },
  { id: 'LivenessProbe', kind: 'liveness', field: 'livenessProbe', ifSlow: 'add a startupProbe' },
] as const;

const killedByProbe: Check<Subject> = (subject, walk) => {
  const run = failedRun(subject, walk);
  if (run === undefined) return undefined;
  for (const { id, kind, field, ifSlow } of killingProbes) {
    const killing = eventOf(subject, walk, 'Killing', new RegExp(`failed ${kind} probe`));
    if (killing === undefined) continue;
    // Repeated events are throttled, so a run that ended as killed ones do may have none of its own.
    const slackMs = [0, 137, 143].includes(run.exitCode) ? stableMs : 0;
    if (lastSeen(killing) < Date.parse(run.startedAt ?? '') - slackMs) continue;
    return {
      id,
      severity: 'fault',
      summary: `${subject.title} is killed because its ${kind} probe fails${probeText(subject.spec[field])}`,
      evidence: [...probeOutput(subject, walk, kind), ...restarts(subject)],
      ...changeTemplate(
        subject.pod,
        walk,
        `${adviceFor(probeAdvice, probeOutput(subject, walk, kind).join()) ?? 'probe only for what a restart mends'}; if it only starts slowly, ${ifSlow}`,
      ),
    };
  }
  return undefined;
};

const exitCodeMeanings: Readonly<Record<string, string>> = {
  126: 'not executable',
  127: 'command not found',
  134: 'SIGABRT',
  137: 'SIGKILL',
  139: 'SIGSEGV',
  143: 'SIGTERM',
};

function exitText({ exitCode }: ContainerStateTerminated): string {
  const meaning = own(exitCodeMeanings, String(exitCode));
  return `exit code ${exitCode}${meaning ? ` (${meaning})` : ''}`;
}

const crashed: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const run = failedRun(subject, walk);
  if (run === undefined) return undefined;
  const previous = status.state?.terminated === undefined;
  const searched = walk.facts.logTail(pod, spec.name, previous, { tailLines: searchedLines });
  const log = searched?.slice(-shownLines);
  const ofScript =
    run.exitCode === 126 || log?.at(-1)?.startsWith('exec ') ? checkScriptMode(pod, spec, log ?? [], walk) : undefined;
  if (ofScript !== undefined) return ofScript;
  const output = log?.length
    ? ['last log lines:', ...log.map((line) => `  ${line}`)]
    : log
      ? ['it logged nothing']
      : [];
  const found = {
    severity: 'fault',
    evidence: [...restarts(subject), run.message ?? '', ...output],
  } as const;
  if (run.exitCode === 0)
    return {
      ...found,
      id: 'ContainerExits',
      summary: `${title} ends with exit code 0 and is restarted each time`,
      ...changeTemplate(pod, walk, 'keep its program in the foreground, or run it as a Job'),
    };
  const warnings = ['ImageArchitectureMismatch', 'ArgumentListTooLong'].map(
    (reason) => eventOf(subject, walk, reason, /^/)?.message ?? '',
  );
  const advice =
    log?.length === 0
      ? 'compare command and args with what the image expects, and make the program log to stderr'
      : adviceFor(crashAdvice, log?.join('\n') ?? '');
  const isFinal = pod.spec.restartPolicy === 'Never' || pod.status?.phase === 'Failed';
  const crash: Finding = {
    ...found,
    id: run.exitCode === 127 ? 'CommandNotFound' : isFinal ? 'ContainerFailed' : 'CrashLoop',
    summary: `${title} ${isFinal ? 'failed' : 'keeps crashing'} with ${exitText(run)}`,
    evidence: [...found.evidence, ...warnings],
    ...(advice
      ? changeTemplate(pod, walk, advice)
      : {
          next: 'the program ends by itself: find its first error in the whole log',
          command: logsCommand(subject, previous),
        }),
  };
  return [explainOutput(crash, subject, searched, walk), ...checkVariables(pod, spec, walk)];
};

function listeners({ pod }: Subject, { facts }: Walk): string[] {
  const ports = facts.listeningPorts(pod)?.filter(({ protocol }) => protocol === 'TCP');
  const texts = ports?.map(({ port, loopback }) => `${port}${loopback ? ' (loopback only)' : ''}`);
  return texts ? [`TCP ports that the pod listens on: ${some(texts, 8) || 'none'}`] : [];
}

const notReady: Check<Subject> = (subject, walk) => {
  const { spec, status, title } = subject;
  const running = status.state?.running;
  if (running === undefined || status.ready) return undefined;
  if (spec.startupProbe !== undefined && status.started !== true)
    return {
      id: 'StartupProbe',
      severity: 'waiting',
      summary: `${title} has not passed its startup probe yet${probeText(spec.startupProbe)}`,
      evidence: probeOutput(subject, walk, 'startup'),
    };
  const probe = probeText(spec.readinessProbe);
  const evidence = probeOutput(subject, walk, 'readiness');
  if (spec.readinessProbe === undefined && evidence.length === 0) return undefined;
  if (since(running.startedAt, walk.facts) < Math.max(provingMs, allowanceMs(spec.readinessProbe ?? {}))) {
    const summary = `${title} has just started and has not passed its readiness probe yet${probe}`;
    return { id: 'ReadinessProbe', severity: 'waiting', summary, evidence };
  }
  const advice = adviceFor(probeAdvice, evidence.join());
  const unready: Finding = {
    id: 'ReadinessProbe',
    severity: 'fault',
    summary: `${title} fails its readiness probe${probe}, so it gets no traffic`,
    evidence: [...evidence, ...(evidence.join().includes('connection refused') ? listeners(subject, walk) : [])],
    ...(advice
      ? changeTemplate(subject.pod, walk, advice)
      : {
          next: 'the program says that it is not ready: find what it lacks in its log',
          command: logsCommand(subject, false),
        }),
  };
  return explainOutput(
    unready,
    subject,
    walk.facts.logTail(subject.pod, spec.name, false, recentLog),
    walk,
    lastingRules,
  );
};

const restartedLately: Check<Subject> = (subject, { facts }) => {
  const { state, lastState } = subject.status;
  const run = lastState?.terminated;
  if (!run?.finishedAt || state?.running === undefined || since(run.finishedAt, facts) > stableMs) return undefined;
  return {
    id: 'Restarted',
    ...warning,
    summary: `${subject.title} runs again after ${run.reason === 'OOMKilled' ? 'it ran out of memory' : exitText(run)}`,
    evidence: [`${restarts(subject).join()}, last ${age(run.finishedAt, facts)} ago`],
    next: 'read the log of the run before',
    command: logsCommand(subject, true),
  };
};

/** Only for the pod or workload in question: a namespace has too many logs. */
const logsErrors: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const { facts, start } = walk;
  if (!facts.thorough || !status.ready || !status.state?.running) return undefined;
  if (pod !== start && topOwner(pod, facts).metadata?.uid !== start.metadata?.uid) return undefined;
  const bare: Finding = { ...warning, id: 'LoggedError', summary: `${title} logs an error` };
  const found = explainOutput(bare, subject, facts.logTail(pod, spec.name, false, recentLog), walk, lastingRules);
  return found === bare ? undefined : found;
};

const checkContainer = firstOf(
  imagePull,
  cannotStart,
  outOfMemory,
  killedByProbe,
  crashed,
  notReady,
  restartedLately,
  logsErrors,
);

export function checkContainers(pod: Pod, walk: Walk): Finding[] {
  const lists = [
    { noun: 'init container', specs: pod.spec.initContainers, statuses: pod.status?.initContainerStatuses },
    { noun: 'container', specs: pod.spec.containers, statuses: pod.status?.containerStatuses },
  ];
  return lists.flatMap(({ noun, specs = [], statuses }) =>
    specs.flatMap((spec) => {
      const status = statuses?.find(({ name }) => name === spec.name);
      // Once a pod has failed, the kubelet kills its sidecars and gives up on what has not started.
      const isBystander =
        pod.status?.phase === 'Failed' &&
        (isSidecar(spec) || status?.state?.terminated?.reason === 'ContainerStatusUnknown');
      if (status === undefined || isBystander) return [];
      const policy = spec.restartPolicy ?? (noun === 'container' ? pod.spec.restartPolicy : undefined);
      const subject = { pod, spec, status, title: `${noun} ${spec.name}`, runsForever: policy === 'Always' };
      return findingsOf(checkContainer(subject, walk)).map((found) => withoutSecretValues(found, pod, walk.facts));
    }),
  );
}
