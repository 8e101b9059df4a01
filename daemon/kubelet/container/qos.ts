import { podQosClass } from '../../apimachinery/pod-qos.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { QosClass } from '../../host/cgroup-names.ts';

/** The class is fixed when a pod is created. Only pods that no API server has made have none yet. */
export const qosClass = (pod: Pod): QosClass => (pod.status?.qosClass as QosClass | undefined) || podQosClass(pod);
