// Turns a kubelet's diagnosis into a finding.
import {
  type Diagnosis,
  type DiagnosisReason,
  valueOfField,
} from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import type { Case, Step } from '../explanation.ts';
import type { Walk } from '../walk.ts';
import { changeTemplate } from './pod-owner.ts';

const maxValueLength = 80;

const causes: Readonly<Partial<Record<DiagnosisReason, Case>>> = {
  CommandNotFound: 'CommandNotFound',
  RunsAsRoot: 'RunAsNonRoot',
  MemoryLimitTooLow: 'OOMKilled',
  ConfigMapNotFound: 'MissingConfigMap',
  SecretNotFound: 'MissingSecret',
  KeyNotFound: 'MissingKey',
};

/** No change of the pod mends these. */
const ofTheNode: readonly DiagnosisReason[] = [
  'RegistryNotTrusted',
  'ImageDiskFull',
  'CSIDriverNotFound',
  'MountHelperNotFound',
  'PodRangeFull',
  'NodeDiskFull',
];

/** Nor does one mend a full claim or hostPath. */
const isOutsidePod = ({ reason, field }: Diagnosis): boolean =>
  ofTheNode.includes(reason) || (reason === 'VolumeFull' && !field.endsWith('.emptyDir'));

export const causeOf = ({ reason }: Diagnosis): Case | undefined => own(causes, reason);

/** The wording for when the node has sent no diagnosis. */
export const unexplained = 'the node reports no more than this message';

/** `readinessProbe.httpGet.port: 80`. */
export function fieldText(field: string, pod: Pod, container?: Container): string {
  const value = valueOfField(field, pod, container);
  const name = field.replace(/^spec\./, '');
  if (value === undefined) return name;
  const isMode = typeof value === 'number' && /mode$/i.test(field);
  const text = isMode ? `0${value.toString(8)}` : typeof value === 'string' ? value : JSON.stringify(value);
  return `${name}: ${text.length > maxValueLength ? `${text.slice(0, maxValueLength)}...` : text}`;
}

/** `(<field>: <value>): <finding>`, to follow what has failed. */
export const diagnosisText = ({ field, finding }: Diagnosis, pod: Pod, container?: Container): string =>
  field ? `(${fieldText(field, pod, container)}): ${finding}` : `(${finding})`;

/** Sets the execute bit wherever the read bit is set. */
const executable = (mode: number): number => mode | ((mode & 0o444) >> 2);

/** The patch of the pod's spec that makes a file of a ConfigMap or Secret executable. */
function modePatch({ reason, field }: Diagnosis, pod: Pod): object | undefined {
  const [, index, kind, item] =
    /^spec\.volumes\[(\d+)\]\.(\w+)\.(?:defaultMode|items\[(\d+)\]\.mode)$/.exec(field) ?? [];
  const volume = pod.spec.volumes?.[Number(index)];
  if (reason !== 'NotExecutable' || volume === undefined || kind === undefined) return undefined;
  const mode = executable(Number(valueOfField(field, pod) ?? 0o644));
  // The mode of a projected volume may be that of one of its sources' items.
  if (mode === valueOfField(field, pod)) return undefined;
  const items = valueOfField(`spec.volumes[${index}].${kind}.items`, pod) as object[] | undefined;
  const change =
    item === undefined
      ? { defaultMode: mode }
      : { items: items?.map((one, at) => (at === Number(item) ? { ...one, mode } : one)) };
  return { volumes: [{ name: volume.name, [kind]: change }] };
}

export const remedyStep = (diagnosis: Diagnosis, pod: Pod, walk: Walk): Step =>
  isOutsidePod(diagnosis)
    ? { next: diagnosis.remedy }
    : changeTemplate(pod, walk, diagnosis.remedy, modePatch(diagnosis, pod));
