import { dns1123Label } from '../../../apimachinery/name-syntax.ts';
import type { StatefulSet } from '../../../apimachinery/types/apps-v1.ts';
import type { PodTemplateSpec } from '../../../apimachinery/types/core-v1.ts';
import { validateClaimSpec } from '../core/claim-spec.ts';
import { validatePodAnnotations } from '../core/pod-annotations.ts';
import { type Errors, invalid, invalidAll, notSupported, required } from '../field-error.ts';
import { validateAnnotations, validateLabels } from '../object-meta.ts';
import { shownSelector } from '../server-form.ts';
import {
  forbidDeadline,
  isZero,
  keepSelector,
  strategyOf,
  validateCount,
  validateImmutable,
  validateLabelsOf,
  validatePodCount,
  validateSelector,
  validateTemplate,
} from './workloads.ts';

type Spec = StatefulSet['spec'];

function validateStrategy({ podManagementPolicy, updateStrategy }: Spec, errors: Errors): void {
  if (!podManagementPolicy) required(errors, 'spec.podManagementPolicy');
  else if (!['OrderedReady', 'Parallel'].includes(podManagementPolicy)) {
    invalid(errors, 'spec.podManagementPolicy', podManagementPolicy, "must be 'OrderedReady' or 'Parallel'");
  }
  const at = 'spec.updateStrategy';
  const { type, rollingUpdate } = updateStrategy ?? {};
  if (!type) required(errors, at);
  else if (type === 'OnDelete' || type === 'Recreate') {
    if (rollingUpdate !== undefined) {
      invalid(errors, `${at}.rollingUpdate`, rollingUpdate, "only allowed for updateStrategy 'RollingUpdate'");
    }
  } else if (type === 'RollingUpdate') {
    const { partition, maxUnavailable } = rollingUpdate ?? {};
    validateCount(partition, `${at}.rollingUpdate.partition`, errors);
    if (maxUnavailable === undefined) return;
    validatePodCount(maxUnavailable, `${at}.rollingUpdate.maxUnavailable`, errors);
    if (isZero(maxUnavailable)) invalid(errors, `${at}.rollingUpdate.maxUnavailable`, maxUnavailable, 'cannot be 0');
  } else invalid(errors, at, strategyOf(type), "must be 'RollingUpdate', 'OnDelete', or 'Recreate'");
}

function validateRetention({ persistentVolumeClaimRetentionPolicy: policy }: Spec, errors: Errors): void {
  if (policy === undefined) return;
  for (const when of ['whenDeleted', 'whenScaled'] as const) {
    const choices = ['Retain', 'Delete'];
    const field = `spec.persistentVolumeClaimRetentionPolicy.${when}`;
    if (!choices.includes(policy[when] ?? '')) notSupported(errors, field, policy[when] ?? '', choices);
  }
}

/** `isNew`: immutable fields are validated only on create. If `withTemplate` is false, an already invalid template may stay. */
function validateSpec(spec: Spec, errors: Errors, isNew: boolean, withTemplate = true): void {
  validateStrategy(spec, errors);
  validateRetention(spec, errors);
  if (isNew) {
    for (const [index, claim] of (spec.volumeClaimTemplates ?? []).entries()) {
      validateClaimSpec(claim.spec, `spec.volumeClaimTemplates[${index}].spec`, errors);
    }
  }
  validateCount(spec.replicas, 'spec.replicas', errors);
  validateCount(spec.minReadySeconds, 'spec.minReadySeconds', errors);
  validateCount(spec.ordinals?.start, 'spec.ordinals.start', errors);
  if (isNew && spec.serviceName) {
    invalidAll(errors, 'spec.serviceName', spec.serviceName, dns1123Label(spec.serviceName));
  }
  const { selector } = spec;
  if (selector === undefined) required(errors, 'spec.selector');
  if (validateSelector(selector, 'statefulset', errors)) {
    const template = withClaims(spec);
    validateLabelsOf(template, selector, errors);
    if (withTemplate) validateTemplate(template, errors);
    // Upstream looks at them once more, and says so once more.
    const { labels, annotations } = template.metadata ?? {};
    validateLabels(labels, 'spec.template.labels', errors);
    validateAnnotations(annotations, 'spec.template.annotations', errors);
    validatePodAnnotations(annotations, template.spec, 'spec.template.annotations', errors);
  } else invalid(errors, 'spec.selector', shownSelector(selector), '');
  forbidDeadline(spec.template, 'StatefulSet', errors);
}

export function validateStatefulSet({ spec }: StatefulSet, errors: Errors): void {
  validateSpec(spec, errors, true);
}

/** The template as its pods get it: the claims that are made for each are volumes that containers may mount. */
function withClaims({ template, volumeClaimTemplates = [] }: StatefulSet['spec']): PodTemplateSpec {
  // The controller replaces both.
  const { hostname: _hostname, subdomain: _subdomain, ...spec } = template.spec;
  const names = volumeClaimTemplates.map(({ metadata }) => metadata.name ?? '');
  const own = (template.spec.volumes ?? []).filter(({ name }) => !names.includes(name));
  const claims = [...new Set(names)].map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  return { ...template, spec: { ...spec, volumes: [...claims, ...own] } };
}

export function validateStatefulSetUpdate(statefulSet: StatefulSet, old: StatefulSet, errors: Errors): void {
  const before: Errors = [];
  validateSpec(old.spec, before, false);
  validateSpec(statefulSet.spec, errors, false, before.length === 0);

  const { spec } = statefulSet;
  keepSelector(spec.selector, old.spec.selector, errors);
  validateImmutable(spec.volumeClaimTemplates, old.spec.volumeClaimTemplates, 'spec.volumeClaimTemplates', errors);
  for (const name of ['serviceName', 'podManagementPolicy'] as const) {
    validateImmutable(spec[name] ?? '', old.spec[name] ?? '', `spec.${name}`, errors);
  }
}
