import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { isStatic } from '../static-pods/static-mark.ts';

/** The priority of `system-cluster-critical`, the lower of the two classes that a cluster cannot do without. */
const criticalPriority = 2_000_000_000;

/** Whether the node must have the pod, whoever has to go for it. */
export const isCritical = (pod: Pod): boolean => isStatic(pod) || (pod.spec.priority ?? 0) >= criticalPriority;
