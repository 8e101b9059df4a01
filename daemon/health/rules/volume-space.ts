// A claim that is full is down, and one that is almost full will break. The kubelets of its pods measure it.
import { claimShortagesOf, refusesWrites, spaceShortages } from '../../apimachinery/balsa/pod-health-conditions.ts';
import { isPodActive } from '../../apimachinery/conditions.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { askWhy, isName, type Problem } from '../problem.ts';
import type { ObjectRule } from '../rule.ts';

export function spaceProblemsOf(pod: Pod): Problem[] {
  if (!isPodActive(pod)) return [];
  const { namespace, name: podName } = pod.metadata;
  // A claim's name in a pod is any text, until a claim of that name has been mounted. A node can lie about that.
  return claimShortagesOf(pod)
    .filter(({ claim }) => isName(claim))
    .map(({ claim, shortage, since }) => {
      const object = { kind: 'PersistentVolumeClaim', namespace, name: claim };
      const isFull = refusesWrites(shortage);
      const lacking = shortage.endsWith('Inodes') ? 'inodes' : 'space';
      return {
        id: `space/${namespace}/${claim}`,
        kind: isFull ? 'VolumeFull' : 'VolumeFilling',
        object,
        level: isFull ? 'down' : 'will-break',
        since,
        summary: `The volume of ${namespace}/${claim} ${spaceShortages[shortage]}`,
        cause: isFull
          ? `pod ${podName} cannot write to it for lack of ${lacking}`
          : `pod ${podName} writes to it, and it has used about 90% of its ${lacking} or more`,
        next: { ...askWhy(object), advice: 'delete files on it, or grow the claim' },
        namespace,
      };
    });
}

export const volumeSpace: ObjectRule<Pod> = { name: 'volume-space', judges: pods, prepare: () => spaceProblemsOf };
