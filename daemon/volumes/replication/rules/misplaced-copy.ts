// A pod can fail over only to a node that has a copy of each of its volumes. The leader marks a second copy that is
// on another node than those of the pod's other volumes.
import { isObject } from '../../../apimachinery/json-value.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { peerOf, type Replication } from './record.ts';

/** Annotation of a volume: a `MisplacedCopy` as JSON. */
export const misplacedCopyAnnotation = 'balsa.io/misplaced-copy';

export interface MisplacedCopy {
  readonly id: string;
  /** Another claim of the pod, and the node that has its second copy. */
  readonly claim: string;
  readonly node: string;
  /** That node can take a new copy. So the primary goes on alone, after which the leader replaces the misplaced copy. */
  readonly isMoving: boolean;
}

const isName = (value: unknown): value is string => typeof value === 'string' && /^[a-z\d.-]+$/.test(value);

/** Undefined without the annotation, with a damaged one, and once the copy is replaced. */
export function misplacedCopyOf({ metadata }: PersistentVolume, record: Replication): MisplacedCopy | undefined {
  const text = metadata.annotations?.[misplacedCopyAnnotation];
  const id = peerOf(record, record.primary)?.id;
  if (text === undefined || id === undefined) return undefined;
  try {
    const marked: unknown = JSON.parse(text);
    if (!isObject(marked) || marked['id'] !== id) return undefined;
    const { claim, node, isMoving } = marked;
    return isName(claim) && isName(node) ? { id, claim, node, isMoving: isMoving === true } : undefined;
  } catch {
    return undefined;
  }
}
