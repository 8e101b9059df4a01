import { equalJson } from '../../../apimachinery/json-value.ts';
import { dns1123Label } from '../../../apimachinery/name-syntax.ts';
import type { Affinity, Container, Pod, PodSpec, PodTemplateSpec } from '../../../apimachinery/types/core-v1.ts';
import type { LabelSelector, ObjectMeta } from '../../../apimachinery/types/meta-v1.ts';
import { fastFailoverAnnotation } from '../../../node-loss/rules/fast-failover-annotation.ts';
import { appArmorPrefix, appArmorWarning, profileOfAnnotation } from '../../resources/app-armor.ts';
import { warnOfAddress } from '../address-warnings.ts';
import { repeatedAt } from '../field-error.ts';
import { warnOfLabel, warnOfLabels, warnOfTerm } from './node-label-warnings.ts';
import { containersOf } from './pod-annotations.ts';
import { warnOfPorts } from './port-warnings.ts';
import { warnOfClaim, warnOfFraction, warnOfOverlaps, warnOfSource } from './volume-warnings.ts';

/** Warnings about pod settings that are valid but probably mistakes (upstream's `pkg/api/pod`). */

const seccompAnnotation = 'seccomp.security.alpha.kubernetes.io/pod';
const containerSeccompPrefix = 'container.seccomp.security.alpha.kubernetes.io/';
const useSeccompField = 'non-functional in v1.27+; use the "seccompProfile" field instead';

const deprecatedAnnotations: Readonly<Record<string, string>> = {
  'scheduler.alpha.kubernetes.io/critical-pod': 'non-functional in v1.16+; use the "priorityClassName" field instead',
  'security.alpha.kubernetes.io/sysctls': 'non-functional in v1.11+; use the "sysctls" field instead',
  'security.alpha.kubernetes.io/unsafe-sysctls': 'non-functional in v1.11+; use the "sysctls" field instead',
};

function warnOfAnnotations({ annotations = {} }: ObjectMeta, spec: PodSpec, at: string, isTemplate: boolean): string[] {
  const warnings: string[] = [];
  const warn = (key: string, why: string | undefined) => {
    if (annotations[key] !== undefined && why !== undefined) warnings.push(`${at}[${key}]: ${why}`);
  };
  for (const [key, why] of Object.entries(deprecatedAnnotations)) warn(key, why);
  if (!['true', 'false'].includes(annotations[fastFailoverAnnotation] ?? ''))
    warn(fastFailoverAnnotation, 'must be "true" or "false"; any other value counts as "false"');
  const { seccompProfile, appArmorProfile } = spec.securityContext ?? {};
  if (seccompProfile === undefined) warn(seccompAnnotation, useSeccompField);
  for (const [{ name, securityContext }] of containersOf(spec, '')) {
    if (securityContext?.seccompProfile === undefined) warn(containerSeccompPrefix + name, useSeccompField);
    if (!isTemplate || securityContext?.appArmorProfile !== undefined) continue;
    const key = appArmorPrefix + name;
    // Where the field of the pod says the same the annotation is for older clusters.
    if (appArmorProfile !== undefined && equalJson(appArmorProfile, profileOfAnnotation(annotations[key]))) continue;
    warn(key, appArmorWarning);
  }
  return warnings;
}

function warnOfContainer({ resources, env = [] }: Container, at: string): string[] {
  const warnings = ['memory', 'ephemeral-storage'].flatMap((resource) =>
    (['limits', 'requests'] as const).flatMap((list) =>
      warnOfFraction(resources?.[list]?.[resource], `${at}.resources.${list}[${resource}]`),
    ),
  );
  const names = new Set<string>();
  for (const [index, { name, value = '', valueFrom }] of env.entries()) {
    const reference = `$(${name})`;
    // A variable that refers to the one it hides is meant to build on it.
    const builds = valueFrom === undefined && value !== reference && value.includes(reference);
    if (names.has(name) && !builds) {
      warnings.push(
        `${at}.env[${index}]: hides previous definition of "${name}", which may be dropped when using apply`,
      );
    }
    names.add(name);
  }
  return warnings;
}

const warnOfSelector = (selector: LabelSelector | undefined, at: string): string[] =>
  selector === undefined ? [`${at}: a null labelSelector results in matching no pod`] : [];

function warnOfPodAffinity(affinity: Affinity | undefined, at: string): string[] {
  return (['podAffinity', 'podAntiAffinity'] as const).flatMap((kind) => {
    const { requiredDuringSchedulingIgnoredDuringExecution: required = [] } = affinity?.[kind] ?? {};
    const { preferredDuringSchedulingIgnoredDuringExecution: preferred = [] } = affinity?.[kind] ?? {};
    const field = `${at}.${kind}`;
    return [
      ...required.flatMap(({ labelSelector }, index) =>
        warnOfSelector(
          labelSelector,
          `${field}.requiredDuringSchedulingIgnoredDuringExecution[${index}].labelSelector`,
        ),
      ),
      ...preferred.flatMap(({ podAffinityTerm }, index) =>
        warnOfSelector(
          podAffinityTerm?.labelSelector,
          `${field}.preferredDuringSchedulingIgnoredDuringExecution[${index}].podAffinityTerm.labelSelector`,
        ),
      ),
    ];
  });
}

function warnOfNodeLabels(spec: PodSpec, at: string): string[] {
  const { requiredDuringSchedulingIgnoredDuringExecution: required } = spec.affinity?.nodeAffinity ?? {};
  const { preferredDuringSchedulingIgnoredDuringExecution: preferred = [] } = spec.affinity?.nodeAffinity ?? {};
  const field = `${at}.affinity.nodeAffinity`;
  return [
    ...warnOfLabels(spec.nodeSelector, `${at}.nodeSelector`),
    ...(required?.nodeSelectorTerms ?? []).flatMap((term, index) =>
      warnOfTerm(term, `${field}.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[${index}]`),
    ),
    ...preferred.flatMap(({ preference }, index) =>
      warnOfTerm(preference, `${field}.preferredDuringSchedulingIgnoredDuringExecution[${index}].preference`, true),
    ),
    ...(spec.topologySpreadConstraints ?? []).flatMap(({ topologyKey, labelSelector }, index) => [
      ...warnOfLabel(topologyKey, `${at}.topologySpreadConstraints[${index}].topologyKey`),
      ...warnOfSelector(labelSelector, `${at}.topologySpreadConstraints[${index}].labelSelector`),
    ]),
  ];
}

/** `field`: of entries that are to differ in it. */
function warnOfRepeated(values: readonly string[], field: (index: number) => string, what: string): string[] {
  return [...repeatedAt(values)].map((index) => `${field(index)}: duplicate ${what} ${JSON.stringify(values[index])}`);
}

function warnOfPod(metadata: ObjectMeta | undefined, spec: PodSpec, under: string): string[] {
  const at = `${under}spec`;
  const { volumes = [], hostAliases = [], imagePullSecrets = [], terminationGracePeriodSeconds = 0 } = spec;
  const secrets = imagePullSecrets.map(({ name = '' }) => name);
  const secretName = (index: number) => `${at}.imagePullSecrets[${index}].name`;
  const containers = containersOf(spec, at);
  return [
    ...warnOfNodeLabels(spec, at),
    ...volumes.flatMap((volume, index) => [
      ...warnOfSource(volume, `${at}.volumes[${index}]`),
      ...warnOfClaim(
        volume.ephemeral?.volumeClaimTemplate?.spec,
        `${at}.volumes[${index}].ephemeral.volumeClaimTemplate.spec`,
      ),
    ]),
    ...volumes.flatMap(warnOfOverlaps),
    ...warnOfRepeated(
      hostAliases.map(({ ip }) => ip),
      (index) => `${at}.hostAliases[${index}].ip`,
      'ip',
    ),
    ...warnOfRepeated(secrets, secretName, 'name'),
    ...secrets.flatMap((name, index) => (name === '' ? [`${secretName(index)}: invalid empty name ""`] : [])),
    ...['memory', 'ephemeral-storage'].flatMap((resource) =>
      warnOfFraction(spec.overhead?.[resource], `${at}.overhead[${resource}]`),
    ),
    ...warnOfAnnotations(metadata ?? {}, spec, `${under}metadata.annotations`, under !== ''),
    ...containers.flatMap(([container, place]) => warnOfContainer(container, place)),
    ...warnOfPorts(containers),
    ...(terminationGracePeriodSeconds < 0
      ? [`${at}.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will be treated as 1`]
      : []),
    ...warnOfPodAffinity(spec.affinity, `${at}.affinity`),
    ...(spec.dnsConfig?.nameservers ?? []).flatMap((address, index) =>
      warnOfAddress(address, `${at}.dnsConfig.nameservers[${index}]`),
    ),
    ...hostAliases.flatMap(({ ip }, index) => warnOfAddress(ip, `${at}.hostAliases[${index}].ip`)),
  ];
}

/** Warns about a name from which pods' names derive. `where` says what the name is used in. */
export function warnOfPodName({ name = '' }: ObjectMeta, where: string): string[] {
  const messages = name === '' ? [] : dns1123Label(name);
  if (messages.length === 0) return [];
  return [
    `metadata.name: this is used in ${where}, which can result in surprising behavior; a DNS label is recommended: [${messages.join(' ')}]`,
  ];
}

export function podWarnings({ metadata, spec }: Pod): string[] {
  return [...warnOfPodName(metadata, "the Pod's hostname"), ...warnOfPod(metadata, spec, '')];
}

/** Returns the warnings about the pod template in the field `at`. */
export function templateWarnings(template: PodTemplateSpec | undefined, at: string): string[] {
  return template?.spec === undefined ? [] : warnOfPod(template.metadata, template.spec, `${at}.`);
}
