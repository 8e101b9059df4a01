import { aboveZero, dns1123Label, notNegative, pathSegment, positive } from '../../../apimachinery/name-syntax.ts';
import { tryParseQuantity } from '../../../apimachinery/quantity.ts';
import type { HorizontalPodAutoscaler as AutoscalerV1 } from '../../../apimachinery/types/autoscaling-v1.ts';
import type {
  CrossVersionObjectReference,
  HorizontalPodAutoscaler,
  HPAScalingRules,
  MetricIdentifier,
  MetricSpec,
  MetricTarget,
} from '../../../apimachinery/types/autoscaling-v2.ts';
import { own } from '../../../lib/own-keys.ts';
import { autoscalersStoredAsV2 } from '../../resources/autoscaler-storage.ts';
import { validateContainerResourceName } from '../core/resources.ts';
import {
  type Errors,
  forbidden,
  invalid,
  invalidAll,
  notSupported,
  required,
  validateChoice,
  validateRequired,
} from '../field-error.ts';

interface AutoscalerBounds {
  minReplicas?: number;
  maxReplicas: number;
  scaleTargetRef: CrossVersionObjectReference;
}

/** Why there can be no kind of a version; `needsGroup`: those without a group cannot be meant. */
function versionError(apiVersion: string, needsGroup: boolean): string | undefined {
  const parts = apiVersion.split('/');
  if (parts.length > 2) return `unexpected GroupVersion string: ${apiVersion}`;
  return needsGroup && (parts.length < 2 || parts[0] === '') ? 'apiVersion must specify API group' : undefined;
}

function validateReference(
  reference: CrossVersionObjectReference | undefined,
  field: string,
  errors: Errors,
  versionProblem: string | undefined,
): void {
  for (const name of ['kind', 'name'] as const) {
    const value = reference?.[name];
    validateRequired(value, pathSegment, `${field}.${name}`, errors);
  }
  if (versionProblem !== undefined) {
    invalid(errors, `${field}.apiVersion`, reference?.apiVersion ?? '', versionProblem);
  }
}

/** Autoscalers made before there was this rule may keep what they scale. */
function targetProblem(target: CrossVersionObjectReference | undefined, old: AutoscalerBounds | undefined) {
  const { apiVersion = '', kind } = target ?? {};
  const before = old?.scaleTargetRef;
  if (before !== undefined && before.kind === kind && (before.apiVersion ?? '') === apiVersion) return undefined;
  // The only kind without a group that can be scaled.
  return versionError(apiVersion, kind !== 'ReplicationController');
}

function validateBounds(spec: AutoscalerBounds, old: AutoscalerBounds | undefined, errors: Errors): void {
  const { minReplicas, maxReplicas = 0, scaleTargetRef } = spec;
  if (minReplicas !== undefined && minReplicas < 0) {
    invalid(errors, 'spec.minReplicas', minReplicas, 'must be greater than or equal to 0');
  }
  if (maxReplicas === 0) required(errors, 'spec.maxReplicas', 'must be set and greater than 0');
  else if (maxReplicas < 0) invalid(errors, 'spec.maxReplicas', maxReplicas, 'must be greater than or equal to 1');
  if (minReplicas !== undefined && maxReplicas < minReplicas) {
    invalid(errors, 'spec.maxReplicas', maxReplicas, 'must be greater than or equal to `minReplicas`');
  }
  validateReference(scaleTargetRef, 'spec.scaleTargetRef', errors, targetProblem(scaleTargetRef, old));
}

function validateTarget(target: MetricTarget | undefined, field: string, errors: Errors): void {
  const { type, value, averageValue, averageUtilization } = target ?? {};
  if (!type) required(errors, `${field}.type`, 'must specify a metric target type');
  if (!['Utilization', 'Value', 'AverageValue'].includes(type ?? '')) {
    invalid(errors, `${field}.type`, type ?? '', 'must be either Utilization, Value, or AverageValue');
  }
  for (const [name, quantity] of Object.entries({ value, averageValue })) {
    if (quantity !== undefined && (tryParseQuantity(quantity)?.sign ?? 0) <= 0) {
      invalid(errors, `${field}.${name}`, quantity, 'must be positive');
    }
  }
  if (averageUtilization !== undefined && averageUtilization < 1) {
    invalid(errors, `${field}.averageUtilization`, averageUtilization, positive);
  }
}

function validateMetricName(metric: MetricIdentifier | undefined, field: string, errors: Errors): void {
  if (!metric?.name) required(errors, `${field}.name`, 'must specify a metric name');
  else invalidAll(errors, `${field}.name`, metric.name, pathSegment(metric.name));
}

/** A share of what is requested, or a plain amount: one of them. */
function validateUtilization(target: MetricTarget | undefined, field: string, errors: Errors): void {
  validateTarget(target, field, errors);
  const { averageUtilization, averageValue } = target ?? {};
  if (averageUtilization === undefined && averageValue === undefined) {
    required(errors, `${field}.averageUtilization`, 'must set either a target raw value or a target utilization');
  } else if (averageUtilization !== undefined && averageValue !== undefined) {
    forbidden(errors, `${field}.averageValue`, 'may not set both a target raw value and a target utilization');
  }
}

/** Each source of a metric, by the type that names it. */
const sources: Readonly<
  Record<string, { field: keyof MetricSpec; check: (metric: MetricSpec, at: string, errors: Errors) => void }>
> = {
  ContainerResource: {
    field: 'containerResource',
    check: ({ containerResource }, at, errors) => {
      if (!containerResource?.name) required(errors, `${at}.name`, 'must specify a resource name');
      else validateContainerResourceName(containerResource.name, `${at}.name`, errors);
      const container = containerResource?.container;
      if (!container) required(errors, `${at}.container`, 'must specify a container');
      else invalidAll(errors, `${at}.container`, container, dns1123Label(container));
      validateUtilization(containerResource?.target, `${at}.target`, errors);
    },
  },
  External: {
    field: 'external',
    check: ({ external }, at, errors) => {
      validateMetricName(external?.metric, `${at}.metric`, errors);
      validateTarget(external?.target, `${at}.target`, errors);
      const { value, averageValue } = external?.target ?? {};
      if (value === undefined && averageValue === undefined) {
        const message = 'must set either a target value for metric or a per-pod target';
        required(errors, `${at}.target.averageValue`, message);
      } else if (value !== undefined && averageValue !== undefined) {
        forbidden(errors, `${at}.target.value`, 'may not set both a target value for metric and a per-pod target');
      }
    },
  },
  Object: {
    field: 'object',
    check: ({ object }, at, errors) => {
      const described = object?.describedObject;
      validateReference(described, `${at}.describedObject`, errors, versionError(described?.apiVersion ?? '', false));
      validateMetricName(object?.metric, `${at}.metric`, errors);
      validateTarget(object?.target, `${at}.target`, errors);
      if (object?.target?.value === undefined && object?.target?.averageValue === undefined) {
        required(errors, `${at}.target.averageValue`, 'must set either a target value or averageValue');
      }
    },
  },
  Pods: {
    field: 'pods',
    check: ({ pods }, at, errors) => {
      validateMetricName(pods?.metric, `${at}.metric`, errors);
      validateTarget(pods?.target, `${at}.target`, errors);
      if (pods?.target?.averageValue === undefined) {
        required(errors, `${at}.target.averageValue`, 'must specify a positive target averageValue');
      }
    },
  },
  Resource: {
    field: 'resource',
    check: ({ resource }, at, errors) => {
      if (!resource?.name) required(errors, `${at}.name`, 'must specify a resource name');
      validateUtilization(resource?.target, `${at}.target`, errors);
    },
  },
};
const metricTypes = Object.keys(sources);
/** If a metric has several sources, only the first in this order is validated. */
const readingOrder = ['Object', 'External', 'Pods', 'Resource', 'ContainerResource'];

function validateMetric(metric: MetricSpec, at: string, errors: Errors): void {
  if (!metric.type) required(errors, `${at}.type`, 'must specify a metric source type');
  const wanted = own(sources, metric.type ?? '');
  const refuseType = () => notSupported(errors, `${at}.type`, metric.type ?? '', metricTypes);
  if (wanted === undefined) refuseType();
  const present = readingOrder.map((type) => own(sources, type)!).filter(({ field }) => metric[field] !== undefined);
  const [first] = present;
  first?.check(metric, `${at}.${first.field}`, errors);
  // Upstream looks at the type before the sources and after them.
  if (wanted === undefined) refuseType();
  else if (metric[wanted.field] === undefined) {
    required(errors, `${at}.${wanted.field}`, 'must populate information for the given metric source');
  }
  if (present.length === 1) return;
  for (const { field } of present) {
    if (field !== wanted?.field) forbidden(errors, `${at}.${field}`, 'must populate the given metric source only');
  }
}

const selectPolicies = ['Disabled', 'Max', 'Min'];
const policyTypes = ['Percent', 'Pods'];
const mostWindowSeconds = 3600;
const mostPeriodSeconds = 1800;

function validateRules(rules: HPAScalingRules | undefined, field: string, errors: Errors): void {
  if (rules === undefined) return;
  const { stabilizationWindowSeconds: window, selectPolicy, policies = [], tolerance } = rules;
  const windowField = `${field}.stabilizationWindowSeconds`;
  if (window !== undefined && window < 0) {
    invalid(errors, windowField, window, 'must be greater than or equal to zero');
  } else if (window !== undefined && window > mostWindowSeconds) {
    invalid(errors, windowField, window, `must be less than or equal to ${mostWindowSeconds}`);
  }
  validateChoice(selectPolicy, selectPolicies, `${field}.selectPolicy`, errors);
  if (policies.length === 0) required(errors, `${field}.policies`, 'must specify at least one Policy');
  for (const [index, { type, value, periodSeconds }] of policies.entries()) {
    const at = `${field}.policies[${index}]`;
    if (!policyTypes.includes(type)) notSupported(errors, `${at}.type`, type ?? '', policyTypes);
    if (!(value > 0)) invalid(errors, `${at}.value`, value ?? 0, aboveZero);
    if (!(periodSeconds > 0)) invalid(errors, `${at}.periodSeconds`, periodSeconds ?? 0, aboveZero);
    else if (periodSeconds > mostPeriodSeconds) {
      invalid(errors, `${at}.periodSeconds`, periodSeconds, `must be less than or equal to ${mostPeriodSeconds}`);
    }
  }
  if (tolerance?.startsWith('-')) invalid(errors, `${field}.tolerance`, tolerance, notNegative);
}

export function validateAutoscaler(autoscaler: HorizontalPodAutoscaler, errors: Errors): void {
  validateSpec(autoscaler, undefined, errors);
}

export function validateAutoscalerUpdate(
  autoscaler: HorizontalPodAutoscaler,
  old: HorizontalPodAutoscaler,
  errors: Errors,
): void {
  validateSpec(autoscaler, old, errors);
}

function validateSpec(
  { spec }: HorizontalPodAutoscaler,
  old: HorizontalPodAutoscaler | undefined,
  errors: Errors,
): void {
  validateBounds(spec, old?.spec, errors);
  for (const [index, metric] of (spec.metrics ?? []).entries()) {
    validateMetric(metric, `spec.metrics[${index}]`, errors);
  }
  if (spec.minReplicas === 0 && !spec.metrics?.some(({ type }) => type === 'Object' || type === 'External')) {
    forbidden(
      errors,
      'spec.metrics',
      'must specify at least one Object or External metric to support scaling to zero replicas',
    );
  }
  validateRules(spec.behavior?.scaleUp, 'spec.behavior.scaleUp', errors);
  validateRules(spec.behavior?.scaleDown, 'spec.behavior.scaleDown', errors);
}

export function validateAutoscalerV1(autoscaler: AutoscalerV1, errors: Errors): void {
  validateSpec(asStored(autoscaler), undefined, errors);
}

export function validateAutoscalerV1Update(autoscaler: AutoscalerV1, old: AutoscalerV1, errors: Errors): void {
  validateSpec(asStored(autoscaler), asStored(old), errors);
}

/** The rules are those of the newer version, and name its fields. */
const asStored = (autoscaler: AutoscalerV1) => autoscalersStoredAsV2.toStored(autoscaler) as HorizontalPodAutoscaler;
