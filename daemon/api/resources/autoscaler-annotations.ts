import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import type { HorizontalPodAutoscalerBehavior, HPAScalingRules } from '../../apimachinery/types/autoscaling-v2.ts';

/** The forms in which annotations of autoscaling/v1 carry metrics and behaviour: those of versions that are no longer served. */

/** Annotations in which v1 carries what it has no field for. */
export const metricsAnnotation = 'autoscaling.alpha.kubernetes.io/metrics';
export const behaviorAnnotation = 'autoscaling.alpha.kubernetes.io/behavior';
export const conditionsAnnotation = 'autoscaling.alpha.kubernetes.io/conditions';
export const currentMetricsAnnotation = 'autoscaling.alpha.kubernetes.io/current-metrics';

/** By source of a metric: its fields in an annotation, and where v2 has them. `*` is `target` in a spec and `current` in a status. */
const amounts = { '*AverageUtilization': '*.averageUtilization', '*AverageValue': '*.averageValue' };
const sources: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  object: {
    target: 'describedObject',
    metricName: 'metric.name',
    '*Value': '*.value',
    selector: 'metric.selector',
    averageValue: '*.averageValue',
  },
  pods: { metricName: 'metric.name', '*AverageValue': '*.averageValue', selector: 'metric.selector' },
  resource: { name: 'name', ...amounts },
  containerResource: { name: 'name', ...amounts, container: 'container' },
  external: {
    metricName: 'metric.name',
    metricSelector: 'metric.selector',
    '*Value': '*.value',
    '*AverageValue': '*.averageValue',
  },
};

type Amount = 'target' | 'current';
type Field = readonly [annotated: string, outer: string, inner: string | undefined];

function convert(
  metric: unknown,
  amount: Amount,
  ofSource: (source: JsonObject, fields: Field[]) => JsonObject,
): unknown {
  if (!isObject(metric)) return metric;
  const result: JsonObject = { type: metric['type'] };
  for (const [name, table] of Object.entries(sources)) {
    const fields = Object.entries(table).map(([annotated, path]): Field => {
      const [outer = '', inner] = path.replace('*', amount).split('.');
      return [annotated.replace('*', amount), outer, inner];
    });
    const source = metric[name];
    if (isObject(source)) result[name] = ofSource(source, fields);
  }
  return result;
}

export function annotatedMetric(metric: unknown, amount: Amount): unknown {
  return convert(metric, amount, (source, fields) =>
    Object.fromEntries(
      fields.map(([annotated, outer, inner]) => [
        annotated,
        inner === undefined ? source[outer] : (source[outer] as JsonObject | undefined)?.[inner],
      ]),
    ),
  );
}

/** The result is yet to be decoded: an annotation may hold anything. */
export function metricOfAnnotation(metric: unknown, amount: Amount): unknown {
  return convert(metric, amount, (source, fields) => {
    const result: JsonObject = {};
    for (const [annotated, outer, inner] of fields) {
      result[outer] =
        inner === undefined ? source[annotated] : { ...(result[outer] as object), [inner]: source[annotated] };
    }
    const target = result['target'];
    if (!isObject(target)) return result;
    target['type'] = target['averageUtilization'] ? 'Utilization' : target['averageValue'] ? 'AverageValue' : 'Value';
    // Go's clients cannot leave out an object metric's `targetValue`.
    if (target['type'] === 'AverageValue' && target['value'] === '0') delete target['value'];
    return result;
  });
}

export function annotatedBehavior({ scaleUp, scaleDown }: HorizontalPodAutoscalerBehavior): object {
  const rules = ({ stabilizationWindowSeconds, selectPolicy, policies, tolerance }: HPAScalingRules = {}) => ({
    StabilizationWindowSeconds: stabilizationWindowSeconds ?? null,
    SelectPolicy: selectPolicy ?? null,
    Policies:
      policies?.map(({ type, value, periodSeconds }) => ({ Type: type, Value: value, PeriodSeconds: periodSeconds })) ??
      null,
    Tolerance: tolerance ?? null,
  });
  return { ScaleUp: rules(scaleUp), ScaleDown: rules(scaleDown) };
}

export function behaviorOfAnnotation(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(behaviorOfAnnotation);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [
      name.charAt(0).toLowerCase() + name.slice(1),
      behaviorOfAnnotation(item),
    ]),
  );
}
