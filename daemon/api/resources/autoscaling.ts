import { horizontalpodautoscalers, horizontalpodautoscalersV1 } from '../../apimachinery/types/resources.ts';
import { autoscalersStoredAsV2 } from './autoscaler-storage.ts';
import { defaultAutoscaler, defaultAutoscalerV1 } from './defaults/autoscaling.ts';
import { defineResource } from './define-resource.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { separateStatus } from './status-separation.ts';

/** The group autoscaling: v2, which is stored, and v1, a view of it. */
export const autoscalingRows: readonly ResourceDescriptor[] = [
  defineResource(horizontalpodautoscalers, {
    shortNames: ['hpa'],
    categories: ['all'],
    hasGeneration: true,
    defaults: defaultAutoscaler,
    ...separateStatus({ initialStatus: () => ({ desiredReplicas: 0, currentMetrics: null }) }),
  }),
  defineResource(horizontalpodautoscalersV1, {
    shortNames: ['hpa'],
    categories: ['all'],
    stored: autoscalersStoredAsV2,
    hasGeneration: true,
    // They hold a part of the spec.
    generationCounts: 'annotations',
    defaults: defaultAutoscalerV1,
    ...separateStatus({ initialStatus: () => ({ currentReplicas: 0, desiredReplicas: 0 }) }),
  }),
];
