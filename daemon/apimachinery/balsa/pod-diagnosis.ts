// A kubelet's diagnosis of a pod's failure. It is a condition of the pod, because events expire and are throttled.
import { fields, list, text, tryParseReport } from '../../lib/report-shape.ts';
import { findCondition } from '../conditions.ts';
import type { Container, Pod, PodCondition } from '../types/core-v1.ts';

/** A container's run that lasts this long has started. */
export const startedAfterMs = 10_000;
/** A run that lasts this long is no part of a crash loop: the kubelet's back-off starts again. */
export const stableMs = 600_000;

/** Scripts may rely on these; docs/reference/kubelet.md lists them. A reader must expect others from a newer kubelet. */
export type DiagnosisReason =
  // The program
  | 'NoCommand'
  | 'CommandNotFound'
  | 'NotExecutable'
  | 'InterpreterNotFound'
  | 'WindowsLineEnds'
  | 'NoInterpreterLine'
  | 'WrongArchitecture'
  // The container
  | 'HiddenByMount'
  | 'MountTypeMismatch'
  | 'MountPointReadOnly'
  | 'SubPathNotFound'
  | 'InvalidSubPath'
  | 'InvalidWorkingDir'
  | 'UnknownUser'
  | 'RunsAsRoot'
  | 'MemoryLimitTooLow'
  | 'SeccompProfileNotFound'
  | 'HookFailed'
  | 'ConfigMapNotFound'
  | 'SecretNotFound'
  | 'KeyNotFound'
  // The image
  | 'InvalidImageName'
  | 'ImageNotOnNode'
  | 'ImageNotFound'
  | 'PullDenied'
  | 'PullRateLimited'
  | 'RegistryUnreachable'
  | 'RegistryNotTrusted'
  | 'ImageDiskFull'
  | 'PullFailed'
  // Probes
  | 'UnknownPort'
  | 'ConnectionRefused'
  | 'ConnectionFailed'
  | 'Timeout'
  | 'WrongScheme'
  | 'PathNotFound'
  | 'LoginRequired'
  | 'BadRequest'
  | 'Unhealthy'
  // Limits
  | 'MemoryLimitReached'
  | 'MemoryHeldByFiles'
  | 'MemoryHeldByKernel'
  | 'NodeOutOfMemory'
  | 'ProcessLimitReached'
  | 'OpenFileLimitReached'
  | 'VolumeFull'
  | 'SharedMemoryFull'
  | 'NodeDiskFull'
  // The pod
  | 'HostPathMismatch'
  | 'CSIDriverNotFound'
  | 'MountHelperNotFound'
  | 'VolumeFailed'
  | 'RuntimeHandlerNotFound'
  | 'InvalidSysctl'
  | 'PodRangeFull'
  | 'SandboxFailed'
  | 'StorageLimitExceeded'
  | 'Rejected';

export interface Diagnosis {
  readonly reason: DiagnosisReason;
  /** The field at fault: from the container, as `volumeMounts[1].mountPath`, or from the pod, as `spec.volumes[0].hostPath.path`. */
  readonly field: string;
  readonly finding: string;
  readonly remedy: string;
}

/** The kind of failure. The last two concern the pod, and the others one container. */
export type DiagnosisTopic =
  'StartFailed' | 'ProbeFailed' | 'KilledByProbe' | 'LimitReached' | 'SetUpFailed' | 'EndedByNode';

/** The reason of the event that shows a diagnosis in `kubectl describe`, which prints no message of a condition. */
export const diagnosisEventReason = 'Diagnosis';

/** `web.balsa.io/StartFailed`, or `balsa.io/SetUpFailed`. */
export const diagnosisType = (topic: DiagnosisTopic, container?: string): string =>
  `${container === undefined ? '' : `${container}.`}balsa.io/${topic}`;

/**
 * The message of this condition has the parts of the pod's diagnoses, as JSON. An annotation cannot carry them, because
 * the namespace's users could write it.
 */
export const partsType = 'balsa.io/Diagnoses';

export const isDiagnosis = ({ type }: Pick<PodCondition, 'type'>): boolean =>
  type === partsType ||
  /^([^./]+\.)?balsa\.io\/(StartFailed|ProbeFailed|KilledByProbe|LimitReached|SetUpFailed|EndedByNode)$/.test(type);

const maxTextLength = 600;
const maxDiagnoses = 200;
/** Names come from images, which may hold anything. */
const oneLine = (words: string): string => words.slice(0, maxTextLength).replace(/\p{Cc}/gu, '?');

type Parts = Omit<Diagnosis, 'reason'>;

const boundedParts = ({ field, finding, remedy }: Parts): Parts => ({
  field: oneLine(field),
  finding: oneLine(finding),
  remedy: oneLine(remedy),
});

const part = text(maxTextLength);
const partsShape = list(fields<Parts>({ field: part, finding: part, remedy: part }), maxDiagnoses);

/** The message of the condition, for people: `<field>: <finding>`, and the remedy on a second line. */
export function diagnosisMessage(diagnosis: Parts): string {
  const { field, finding, remedy } = boundedParts(diagnosis);
  return `${field}: ${finding}\n${remedy}`;
}

export const partsCondition = (diagnoses: readonly Parts[]): PodCondition => ({
  type: partsType,
  status: 'True',
  message: JSON.stringify(diagnoses.slice(0, maxDiagnoses).map(boundedParts)),
});

/** Returns the parts that make up a condition's message. A kubelet that writes no parts also leaves outdated ones in place. */
export function partsOf(pod: Pod, { message }: PodCondition): Parts | undefined {
  const all = tryParseReport(findCondition(pod.status?.conditions, partsType)?.message, partsShape);
  return all?.map(boundedParts).find((parts) => diagnosisMessage(parts) === message);
}

export interface ReportedDiagnosis extends Diagnosis {
  /** When it was made; for `KilledByProbe`, the time of the last kill; for `LimitReached` of a run that has ended, its end. */
  readonly time: string;
}

/** Without its parts, a diagnosis has an empty `field`, and the whole message as its finding. */
export function diagnosisOf(pod: Pod, topic: DiagnosisTopic, container?: string): ReportedDiagnosis | undefined {
  const condition = findCondition(pod.status?.conditions, diagnosisType(topic, container));
  if (condition?.status !== 'True' || !condition.message) return undefined;
  const finding = condition.message.slice(0, 2 * maxTextLength).replace('\n', '; ');
  return {
    reason: (condition.reason ?? '') as DiagnosisReason,
    ...(partsOf(pod, condition) ?? { field: '', finding, remedy: "follow the node's advice above" }),
    time: condition.lastTransitionTime ?? '',
  };
}

/** The value that a diagnosis's field has in the pod; undefined if it is not set. */
export function valueOfField(field: string, pod: Pod, container?: Container): unknown {
  const root: unknown = field.startsWith('spec.') ? pod : container;
  return field
    .split(/[.[\]]+/)
    .filter((key) => key !== '')
    .reduce(
      (value, key) => (value && Object.hasOwn(value, key) ? (value as Record<string, unknown>)[key] : undefined),
      root,
    );
}
