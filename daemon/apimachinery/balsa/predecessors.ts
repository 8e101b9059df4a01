// A Deployment with one replica and `Recreate` or `maxSurge: 0` says "never two". Kubernetes keeps that promise only in a
// rollout with `Recreate`. Balsa also keeps it on the pod's volumes when the pod is deleted or evicted, in two steps.
//
// The ReplicaSet creates no pod while a predecessor is still stopping on any node that reports. It cannot see a
// predecessor that was deleted by force, or whose node returns after a long silence. So it also names the Deployment in
// an annotation of the new pod, and the kubelet starts that pod only after the predecessors on its own node have stopped.

export const startsAfterAnnotation = 'balsa.io/starts-after-pods-of';
