// With this condition, the leader tells a node that a pod may run beside its replacement although it writes to a volume.
//
// A kubelet cannot read a pod's owners, but its checkpoint has the status of its own pods. Unlike an annotation, a
// condition cannot come from a pod template, and a namespace's users cannot write it.
import { findCondition } from '../../apimachinery/conditions.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';

export const mayRunTwiceCondition = 'balsa.io/MayRunTwice';

export const isMarkedToRunTwice = (pod: Pod): boolean =>
  findCondition(pod.status?.conditions, mayRunTwiceCondition)?.status === 'True';
