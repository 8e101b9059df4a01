import type { Pod } from '../../apimachinery/types/core-v1.ts';

/**
 * Marks a static pod. The key is a symbol, so a pod that comes from the API or a checkpoint cannot forge it.
 * `{ ...pod }` keeps the mark.
 */
const fromManifest = Symbol('from manifest');

export const markStatic = (pod: Pod): Pod => Object.assign(pod, { [fromManifest]: true });

/**
 * Whether the kubelet has read the pod from its manifest directory. The annotation `config.source` is not trusted for
 * this: it only informs other programs.
 */
export const isStatic = (pod: Pod): boolean => fromManifest in pod;
