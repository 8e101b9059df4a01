import { DecodeError, decodeObject } from '../../apimachinery/codec/decode.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { HorizontalPodAutoscaler as AutoscalerV1 } from '../../apimachinery/types/autoscaling-v1.ts';
import type { HorizontalPodAutoscaler, MetricSpec, MetricStatus } from '../../apimachinery/types/autoscaling-v2.ts';
import { horizontalpodautoscalers } from '../../apimachinery/types/resources.ts';
import {
  annotatedBehavior,
  annotatedMetric,
  behaviorAnnotation,
  behaviorOfAnnotation,
  conditionsAnnotation,
  currentMetricsAnnotation,
  metricOfAnnotation,
  metricsAnnotation,
} from './autoscaler-annotations.ts';
import { defaultAutoscaler } from './defaults/autoscaling.ts';
import type { StoredAs } from './resource-descriptor.ts';

function isCpuUtilization(metric: MetricSpec): boolean {
  return metric.type === 'Resource' && metric.resource?.name === 'cpu' && metric.resource.target.type === 'Utilization';
}

function cpuStatus(metrics: readonly MetricStatus[] | null | undefined): number | undefined {
  return metrics?.find((metric) => metric.resource?.name === 'cpu')?.resource?.current?.averageUtilization;
}

function fromStored(stored: KubernetesObject): AutoscalerV1 {
  const { spec, status, metadata } = stored as HorizontalPodAutoscaler;
  const { metrics, behavior, ...rest } = spec;
  const { conditions, currentMetrics, ...counts } = status ?? { desiredReplicas: 0 };
  const cpu = metrics?.find(isCpuUtilization);
  const others = metrics?.filter((metric) => metric !== cpu) ?? [];
  const annotations: Record<string, string> = { ...metadata.annotations };
  if (others.length > 0)
    annotations[metricsAnnotation] = JSON.stringify(others.map((metric) => annotatedMetric(metric, 'target')));
  if (behavior !== undefined) annotations[behaviorAnnotation] = JSON.stringify(annotatedBehavior(behavior));
  if (conditions !== undefined) annotations[conditionsAnnotation] = JSON.stringify(conditions);
  if (currentMetrics)
    annotations[currentMetricsAnnotation] = JSON.stringify(
      currentMetrics.map((metric) => annotatedMetric(metric, 'current')),
    );
  const utilization = cpu?.resource?.target.averageUtilization;
  const current = cpuStatus(currentMetrics);
  return {
    apiVersion: 'autoscaling/v1',
    kind: 'HorizontalPodAutoscaler',
    metadata: { ...metadata, ...(Object.keys(annotations).length > 0 ? { annotations } : {}) },
    spec: { ...rest, ...(utilization === undefined ? {} : { targetCPUUtilizationPercentage: utilization }) },
    status: {
      ...counts,
      currentReplicas: counts.currentReplicas ?? 0,
      ...(current === undefined ? {} : { currentCPUUtilizationPercentage: current }),
    },
  };
}

/** Takes an annotation away, and returns it as the object of v2 that `place` makes of it. */
function taken(
  annotations: Record<string, string>,
  key: string,
  place: (value: unknown) => object,
): HorizontalPodAutoscaler | undefined {
  const text = annotations[key];
  delete annotations[key];
  if (text === undefined) return undefined;
  try {
    return decodeObject<HorizontalPodAutoscaler>(horizontalpodautoscalers.definition, place(JSON.parse(text))).object;
  } catch (error) {
    // Users can write this annotation, so an invalid one is ignored, as upstream does.
    if (error instanceof SyntaxError || error instanceof DecodeError) return undefined;
    throw error;
  }
}

const metricsOf = (value: unknown, amount: 'target' | 'current') =>
  Array.isArray(value) ? value.map((metric) => metricOfAnnotation(metric, amount)) : undefined;

function toStored(object: AutoscalerV1): HorizontalPodAutoscaler {
  const annotations: Record<string, string> = { ...object.metadata.annotations };
  const { targetCPUUtilizationPercentage, ...spec } = object.spec;
  const { currentCPUUtilizationPercentage: averageUtilization, ...status } = object.status ?? { desiredReplicas: 0 };
  const metrics =
    taken(annotations, metricsAnnotation, (value) => ({ spec: { metrics: metricsOf(value, 'target') } }))?.spec
      .metrics ?? [];
  const behavior = taken(annotations, behaviorAnnotation, (value) => ({
    spec: { behavior: behaviorOfAnnotation(value) },
  }))?.spec.behavior;
  const conditions = taken(annotations, conditionsAnnotation, (value) => ({ status: { conditions: value } }))?.status
    ?.conditions;
  const currentMetrics =
    taken(annotations, currentMetricsAnnotation, (value) => ({
      status: { currentMetrics: metricsOf(value, 'current') },
    }))?.status?.currentMetrics ??
    (averageUtilization === undefined
      ? null
      : [{ type: 'Resource', resource: { name: 'cpu', current: { averageUtilization } } }]);
  if (targetCPUUtilizationPercentage !== undefined) {
    metrics.push({
      type: 'Resource',
      resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: targetCPUUtilizationPercentage } },
    });
  }
  const { annotations: _dropped, ...metadata } = object.metadata;
  const result: Record<string, unknown> = {
    apiVersion: 'autoscaling/v2',
    kind: 'HorizontalPodAutoscaler',
    metadata: { ...metadata, ...(Object.keys(annotations).length > 0 ? { annotations } : {}) },
    spec: { ...spec, ...(metrics.length > 0 ? { metrics } : {}), ...(behavior === undefined ? {} : { behavior }) },
    status: {
      ...status,
      ...(conditions === undefined ? {} : { conditions }),
      currentMetrics,
    },
  };
  const stored = decodeObject<HorizontalPodAutoscaler>(horizontalpodautoscalers.definition, result).object;
  defaultAutoscaler(stored);
  return stored;
}

/** Autoscalers are stored as v2; v1 keeps what it cannot say in annotations. */
export const autoscalersStoredAsV2: StoredAs<AutoscalerV1> = { handle: horizontalpodautoscalers, fromStored, toStored };
