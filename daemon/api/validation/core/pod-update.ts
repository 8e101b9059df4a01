import { copyJson, equalJson } from '../../../apimachinery/json-value.ts';
import { inclusiveRange } from '../../../apimachinery/name-syntax.ts';
import type {
  Container,
  NodeAffinity,
  NodeSelectorRequirement,
  NodeSelectorTerm,
  Pod,
  PodSpec,
  Toleration,
} from '../../../apimachinery/types/core-v1.ts';
import { type Errors, forbidden, invalid, required } from '../field-error.ts';
import { unifiedDiff } from '../unified-diff.ts';
import { paddedImage, validateWholePod } from './pod.ts';
import { validateAnnotationUpdate } from './pod-annotations.ts';
import { validateTolerations } from './scheduling.ts';

/** Fields an update of a pod may change, as the refusal names them. */
const updatable = [
  '`spec.containers[*].image`',
  '`spec.initContainers[*].image`',
  '`spec.activeDeadlineSeconds`',
  '`spec.tolerations` (only additions to existing tolerations)',
  '`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)',
  '`spec.schedulingGates` (only deletions of existing scheduling gates)',
  '`spec.nodeSelector` (only additions, and only while the pod has scheduling gates)',
  '`spec.affinity.nodeAffinity` (only while the pod has scheduling gates)',
].join(',');

/** False: what follows compares containers one by one, and cannot. */
function validateImages(
  now: readonly Container[],
  before: readonly Container[],
  field: string,
  errors: Errors,
): boolean {
  if (now.length !== before.length) {
    forbidden(errors, field, 'pod updates may not add or remove containers');
    return false;
  }
  for (const [index, { image = '' }] of now.entries()) {
    if (image === '') required(errors, `${field}[${index}].image`);
    if (image.trim() !== image) invalid(errors, `${field}[${index}].image`, image, paddedImage);
  }
  return true;
}

function onlyAdded(now: readonly Toleration[], before: readonly Toleration[]): boolean {
  return before.every((old) =>
    now.some((toleration) => {
      const { tolerationSeconds: _now, ...rest } = toleration;
      const { tolerationSeconds: _old, ...oldRest } = old;
      return equalJson(rest, oldRest);
    }),
  );
}

/** False: the deadline is of no use, and nothing else is looked at. */
function validateDeadline(now: number | undefined, before: number | undefined, errors: Errors): boolean {
  const field = 'spec.activeDeadlineSeconds';
  if (now === undefined) {
    if (before !== undefined) invalid(errors, field, null, 'must not update from a positive integer to nil value');
    return true;
  }
  if (now < 0 || now > 0x7fffffff) invalid(errors, field, now, inclusiveRange(0, 0x7fffffff));
  else if (before !== undefined && now > before) {
    invalid(errors, field, now, 'must be less than or equal to previous value');
  } else return true;
  return false;
}

function validateGates({ schedulingGates }: PodSpec, before: PodSpec, errors: Errors): void {
  const old = new Set(before.schedulingGates?.map(({ name }) => name));
  for (const [index, { name }] of (schedulingGates ?? []).entries()) {
    if (old.has(name)) continue;
    const field = `spec.schedulingGates[${index}].name`;
    forbidden(errors, field, `only deletion is allowed, but found new scheduling gate '${name}'`);
  }
}

/** Few fields of an existing pod may change. The error lists the forbidden changes. */
export function validatePodUpdate(pod: Pod, old: Pod, errors: Errors): void {
  validateWholePod(pod, errors);
  validateAnnotationUpdate(pod, old, errors);
  const { spec } = pod;
  const before = old.spec;
  if (!validateImages(spec.containers, before.containers, 'spec.containers', errors)) return;
  if (!validateImages(spec.initContainers ?? [], before.initContainers ?? [], 'spec.initContainers', errors)) return;
  if (!validateDeadline(spec.activeDeadlineSeconds, before.activeDeadlineSeconds, errors)) return;
  if (onlyAdded(spec.tolerations ?? [], before.tolerations ?? [])) {
    validateTolerations(spec.tolerations, 'spec.tolerations', errors);
  } else forbidden(errors, 'spec.tolerations', 'existing toleration can not be modified except its tolerationSeconds');
  validateGates(spec, before, errors);
  if (equalJson(spec, before)) return;
  const munged = copyJson(spec);
  withImagesOf(munged.containers, before.containers);
  withImagesOf(munged.initContainers ?? [], before.initContainers ?? []);
  for (const name of ['activeDeadlineSeconds', 'tolerations', 'schedulingGates'] as const) {
    copyField(munged, before, name);
  }
  if (spec.terminationGracePeriodSeconds === 1 && (before.terminationGracePeriodSeconds ?? 0) < 0) {
    copyField(munged, before, 'terminationGracePeriodSeconds');
  }
  if ((before.schedulingGates?.length ?? 0) > 0) allowNarrowing(munged, before, errors);
  if (equalJson(munged, before)) return;
  const difference = unifiedDiff('core.v1.PodSpec', before, munged);
  forbidden(errors, 'spec', `pod updates may not change fields other than ${updatable}\n${difference}`);
}

/** Where a gated pod can run may be narrowed, as long as nobody has looked for a node. */
function allowNarrowing(munged: PodSpec, before: PodSpec, errors: Errors): void {
  const wider = Object.entries(before.nodeSelector ?? {}).some(([key, value]) => munged.nodeSelector?.[key] !== value);
  if (wider) {
    const message = 'only additions to spec.nodeSelector are allowed (no mutations or deletions)';
    invalid(errors, 'spec.nodeSelector', munged.nodeSelector ?? null, message);
  }
  copyField(munged, before, 'nodeSelector');
  // Pod affinity may not change, because its selectors include the pod's labels from the time of creation.
  const { nodeAffinity, ...others } = munged.affinity ?? {};
  const { nodeAffinity: nodeAffinityBefore, ...othersBefore } = before.affinity ?? {};
  validateNarrower(nodeAffinity, nodeAffinityBefore, errors);
  if (equalJson(others, othersBefore)) copyField(munged, before, 'affinity');
}

const termsOf = (affinity: NodeAffinity | undefined): readonly NodeSelectorTerm[] =>
  affinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];

/** A node meets one of the terms: another one would add nodes, and so would one requirement less. */
function validateNarrower(now: NodeAffinity | undefined, before: NodeAffinity | undefined, errors: Errors): void {
  const old = termsOf(before);
  const terms = termsOf(now);
  const field = 'spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';
  if (old.length === 0) return;
  if (old.length !== terms.length) {
    const message = 'no additions/deletions to non-empty NodeSelectorTerms list are allowed';
    invalid(errors, field, terms.length === 0 ? null : terms.map(underServerNames), message);
    return;
  }
  for (const [index, term] of terms.entries()) {
    if (isNarrower(term, old[index]!)) continue;
    const message = 'only additions are allowed (no mutations or deletions)';
    invalid(errors, `${field}[${index}]`, underServerNames(term), message);
  }
}

function isNarrower(term: NodeSelectorTerm, old: NodeSelectorTerm): boolean {
  const lists = ['matchExpressions', 'matchFields'] as const;
  // A term without requirements is met by no node.
  if (lists.every((list) => (old[list]?.length ?? 0) === 0)) return lists.every((list) => !term[list]?.length);
  return lists.every((list) => {
    const before = old[list] ?? [];
    return equalJson((term[list] ?? []).slice(0, before.length), before);
  });
}

/** Refusals show a term as upstream keeps it. */
function underServerNames({ matchExpressions, matchFields }: NodeSelectorTerm): object {
  const named = (list: readonly NodeSelectorRequirement[] | undefined) =>
    list?.map(({ key, operator, values = null }) => ({ Key: key, Operator: operator, Values: values })) ?? null;
  return { MatchExpressions: named(matchExpressions), MatchFields: named(matchFields) };
}

function withImagesOf(containers: Container[], before: readonly Container[]): void {
  for (const [index, container] of containers.entries()) copyField(container, before[index]!, 'image');
}

function copyField<T extends object, K extends keyof T>(target: T, source: T, name: K): void {
  if (source[name] === undefined) delete target[name];
  else target[name] = source[name];
}
