/** Amounts whose unit or size suggests that another was meant. They are evidence for the faults that such an amount leads to. */
import { milliOf } from '../../../daemon/apimachinery/quantity.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type {
  PersistentVolumeClaim,
  PodSpec,
  ResourceRequirements,
} from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Cause, CauseId } from '../explanation.ts';

interface Slip {
  /** Matches the field's path. */
  readonly field: RegExp;
  /** Takes the amount in whole units, such as bytes or cores. */
  readonly isOdd: (amount: number) => boolean;
  readonly leadsTo: readonly CauseId[];
  readonly hint: (text: string) => string;
}

const ofTooMuch: readonly CauseId[] = [
  'Unschedulable',
  'Quota',
  'LimitRange',
  'CreateFailed',
  'PodFailed',
  'ClaimUnbound',
];
const ofTooLittle: readonly CauseId[] = [
  'OOMKilled',
  'CannotStart',
  'SandboxFailed',
  'CrashLoop',
  'ContainerFailed',
  'Evicted',
  'Starting',
];
const digits = (text: string): string => text.replace(/[a-z]+$/i, '');
const bytesHint = (text: string): string =>
  `${text.endsWith('m') ? 'm means thousandths of a byte' : /\d$/.test(text) ? 'a bare number means bytes' : 'that is under a megabyte'}; did you mean ${digits(text)}Mi?`;

const slips: readonly Slip[] = [
  {
    field: /limits\.(memory|ephemeral-storage)$|sizeLimit$|requests\.storage$/,
    isOdd: (bytes) => bytes > 0 && bytes < 2 ** 20,
    leadsTo: [...ofTooLittle, ...ofTooMuch],
    hint: bytesHint,
  },
  {
    field: /\.memory$/,
    isOdd: (bytes) => bytes >= 2 ** 36,
    leadsTo: ofTooMuch,
    hint: (text) => `did you mean ${digits(text)}Mi?`,
  },
  { field: /storage$/, isOdd: (bytes) => bytes >= 2 ** 36, leadsTo: ofTooMuch, hint: () => 'is the unit right?' },
  {
    field: /\.cpu$/,
    isOdd: (cores) => cores >= 5,
    leadsTo: ofTooMuch,
    hint: (text) => `that counts whole cores; did you mean ${digits(text)}m?`,
  },
  {
    field: /limits\.cpu$/,
    isOdd: (cores) => cores > 0 && cores < 0.01,
    leadsTo: ['ReadinessProbe', 'LivenessProbe', 'StartupProbe', 'Starting', 'CannotStart', 'SandboxFailed'],
    hint: () => 'that is under a hundredth of a core',
  },
];

const amountsOf = (where: string, resources: ResourceRequirements = {}): [string, string][] =>
  (['requests', 'limits'] as const).flatMap((type) =>
    Object.entries(resources[type] ?? {}).map(([name, text]): [string, string] => [
      `${where}resources.${type}.${name}`,
      String(text),
    ]),
  );

function amountsIn(object: KubernetesObject): [field: string, text: string][] {
  if (object.kind === 'PersistentVolumeClaim')
    return amountsOf('spec.', (object as PersistentVolumeClaim).spec.resources);
  const { spec } = object as { spec?: PodSpec & { template?: { spec?: PodSpec } } };
  const {
    initContainers = [],
    containers = [],
    volumes = [],
  } = (object.kind === 'Pod' ? spec : spec?.template?.spec) ?? {};
  return [
    ...[...initContainers, ...containers].flatMap(({ name, resources }) =>
      amountsOf(`container ${name} has `, resources),
    ),
    ...volumes.flatMap(({ name, emptyDir }): [string, string][] =>
      emptyDir?.sizeLimit ? [[`volume ${name} has emptyDir.sizeLimit`, String(emptyDir.sizeLimit)]] : [],
    ),
  ];
}

export function withOddUnits<T extends Cause>(finding: T, object: KubernetesObject): T {
  const fitting = slips.filter(({ leadsTo }) => leadsTo.includes(finding.id));
  if (fitting.length === 0 || 'path' in finding) return finding;
  const lines = amountsIn(object).flatMap(([field, text]) => {
    const slip = fitting.find((one) => one.field.test(field) && one.isOdd(milliOf(text) / 1000));
    return slip ? `${field} ${text}: ${slip.hint(text)}` : [];
  });
  return lines.length === 0 ? finding : { ...finding, evidence: [...(finding.evidence ?? []), ...lines] };
}
