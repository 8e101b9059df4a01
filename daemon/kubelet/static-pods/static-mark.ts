import type { Pod } from '../../apimachinery/types/core-v1.ts';

/** A symbol, because no object of the API or of a checkpoint can have one. `{ ...pod }` keeps it. */
const fromManifest = Symbol('from manifest');

export const markStatic = (pod: Pod): Pod => Object.assign(pod, { [fromManifest]: true });

/** The kubelet has read the pod from its manifest directory. The annotation `config.source` only informs others of that. */
export const isStatic = (pod: Pod): boolean => fromManifest in pod;
