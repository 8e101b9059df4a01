// The replacement of a pod that still exists gets free room only: the old pod may yet stay.

import { isPodActive } from '../apimachinery/conditions.ts';
import { controllerOf } from '../apimachinery/owner-reference.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { isBeingReplaced } from '../node-loss/rules/pod-replacement.ts';

export const awaitsReplacement = (pod: Pod): boolean =>
  isBeingReplaced(pod) && isPodActive(pod) && controllerOf(pod)?.kind === 'ReplicaSet';

export const areSiblings = (a: Pod, b: Pod): boolean =>
  a.metadata.namespace === b.metadata.namespace && controllerOf(a)?.uid === controllerOf(b)?.uid;
