import { pathSegment } from '../../apimachinery/name-syntax.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import {
  defaultNameCheck,
  type KindRules,
  rulesOf,
  runValidate,
  runValidateUpdate,
} from '../validation/builtin-validation.ts';
import { laterPodRulesOf } from '../validation/core/later-pod-rules.ts';
import type { Errors } from '../validation/field-error.ts';
import { type NameCheck, validateObjectMeta } from '../validation/object-meta.ts';
import type { FieldError, UpdateStrategy } from './resource-descriptor.ts';

type ValidateUpdate = NonNullable<UpdateStrategy<KubernetesObject>['validateUpdate']>;

interface RowValidation {
  readonly validate: (object: KubernetesObject) => FieldError[];
  readonly validateUpdate: ValidateUpdate;
  readonly validateStatusUpdate: ValidateUpdate;
  readonly subresource: (name: string) => ValidateUpdate;
}

/** Groups whose objects may have finalizers without a domain. */
const looseGroups = new Set([
  'admissionregistration.k8s.io',
  'apiextensions.k8s.io',
  'apiregistration.k8s.io',
  'coordination.k8s.io',
  'policy',
]);

/** Kinds whose own rules for names hold for new objects only. */
const namedOnce = new Set([
  'cronjobs',
  'csidrivers',
  'customresourcedefinitions',
  'daemonsets',
  'deployments',
  'events',
  'horizontalpodautoscalers',
  'leases',
  'podtemplates',
  'priorityclasses',
  'replicasets',
  'resourcequotas',
  'resourceslices',
  'servicecidrs',
  'services',
  'statefulsets',
]);

/** The metadata rules of all kinds together with those of one. */
export function validationOf(handle: Resource): RowValidation {
  const kind: KindRules = rulesOf(handle);
  const name = kind.name ?? defaultNameCheck;
  const nameInUpdate: NameCheck =
    name === pathSegment || namedOnce.has(handle.resource)
      ? pathSegment
      : (text) => [...pathSegment(text), ...name(text)];
  const isLoose = kind.anyFinalizer ?? looseGroups.has(handle.group);
  const laterRules = laterPodRulesOf(handle);
  const withMeta = (
    object: KubernetesObject,
    rest: (errors: Errors) => void,
    checkName = name,
    anyFinalizer = isLoose,
  ): Errors => {
    const errors: Errors = [];
    validateObjectMeta(object, handle.namespaced, checkName, errors, anyFinalizer);
    rest(errors);
    return errors;
  };
  return {
    validate: (object) =>
      withMeta(object, (errors) => {
        runValidate(kind.validate, object, errors);
        laterRules?.(object, undefined, errors);
      }),
    validateUpdate: (object, old, { identity }) =>
      withMeta(
        object,
        (errors) => {
          if (kind.validateUpdate === undefined) runValidate(kind.validate, object, errors);
          else runValidateUpdate(kind.validateUpdate, object, old, errors, identity.name);
          laterRules?.(object, old, errors);
        },
        nameInUpdate,
      ),
    validateStatusUpdate: (object, old) =>
      withMeta(
        object,
        (errors) => runValidateUpdate(kind.validateStatusUpdate, object, old, errors),
        kind.statusChecks === 'names too' ? nameInUpdate : pathSegment,
        isLoose || kind.statusChecks === 'no finalizers',
      ),
    subresource: (subresource) => (object, old) =>
      withMeta(object, (errors) => {
        runValidateUpdate(kind.subresources?.[subresource], object, old, errors);
        laterRules?.(object, old, errors);
      }),
  };
}
