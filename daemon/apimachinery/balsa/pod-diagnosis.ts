// A kubelet's diagnosis of a pod's failure. It is a condition of the pod, because events expire and are throttled.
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

export const isDiagnosis = ({ type }: Pick<PodCondition, 'type'>): boolean =>
  /^([^./]+\.)?balsa\.io\/(StartFailed|ProbeFailed|KilledByProbe|LimitReached|SetUpFailed|EndedByNode)$/.test(type);

const maxTextLength = 600;
/** Names come from images, which may hold anything. */
const oneLine = (text: string): string => text.slice(0, maxTextLength).replace(/\p{Cc}/gu, '?');

/** The message of the condition: `<field>: <finding>`, and the remedy on a second line. */
export const diagnosisMessage = ({ field, finding, remedy }: Diagnosis): string =>
  `${field}: ${oneLine(finding)}\n${oneLine(remedy)}`;

export interface ReportedDiagnosis extends Diagnosis {
  /** When it was made; for `KilledByProbe`, the time of the last kill; for `LimitReached` of a run that has ended, its end. */
  readonly time: string;
}

/** compat(0.2.0): A kubelet of an earlier release neither writes nor removes a diagnosis: use one only while the status shows such a failure. */
export function diagnosisOf(pod: Pod, topic: DiagnosisTopic, container?: string): ReportedDiagnosis | undefined {
  const condition = findCondition(pod.status?.conditions, diagnosisType(topic, container));
  const [, field, finding = '', remedy = ''] = /^(\S+): (.*)\n(.*)/.exec(condition?.message ?? '') ?? [];
  if (condition?.status !== 'True' || field === undefined) return undefined;
  return {
    reason: condition.reason as DiagnosisReason,
    field,
    finding,
    remedy,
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
