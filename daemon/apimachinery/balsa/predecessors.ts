// An only replica that writes data never runs beside its predecessor, whether that pod leaves in a rollout, a deletion or
// an eviction. Two steps see to that.
//
// The pod's controller starts no pod while a predecessor may still run, even on a node that is silent. It cannot see a
// predecessor that was deleted by force. So it also names the workload in an annotation of the new pod, and the kubelet
// starts that pod only after the predecessors on its own node have stopped.
//
// successors.ts says how a rollout keeps the old pod serving until the new one can start.

export const startsAfterAnnotation = 'balsa.io/starts-after-pods-of';
