import { untoleratedTaint } from '../../apimachinery/taints.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { qosClass } from '../container/qos.ts';
import type { Pressures } from '../node/node-status.ts';
import type { Refusal } from './admission.ts';
import { isCritical } from './critical-pod.ts';

const conditionNames = { memory: 'MemoryPressure', disk: 'DiskPressure', pid: 'PIDPressure' } as const;
const memoryTaint = { key: 'node.kubernetes.io/memory-pressure', effect: 'NoSchedule' } as const;

/** Why a node under pressure takes no new pod. Critical pods pass; under memory pressure alone, so do all but BestEffort pods that do not tolerate it. */
export function pressureRefusal(pod: Pod, pressures: Pressures): Refusal | undefined {
  const pressed = (['memory', 'disk', 'pid'] as const).filter((condition) => pressures[condition]);
  if (pressed.length === 0 || isCritical(pod)) return undefined;
  if (!pressures.disk && !pressures.pid) {
    const tolerates = untoleratedTaint([memoryTaint], pod.spec.tolerations, ['NoSchedule']) === undefined;
    if (tolerates || qosClass(pod) !== 'BestEffort') return undefined;
  }
  const names = pressed.map((condition) => conditionNames[condition]).join(' ');
  return { reason: 'Evicted', message: `The node had condition: [${names}]. ` };
}
