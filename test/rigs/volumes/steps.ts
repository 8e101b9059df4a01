import type { PersistentVolume, PersistentVolumeClaim } from '../../../daemon/apimachinery/types/core-v1.ts';
import { bytesOf, grownAnnotation, growRequestAnnotation } from '../../../daemon/volumes/directories/rules/size.ts';
import { operationOf } from '../../../daemon/volumes/operations/rules/operation.ts';

/** What a write does: the step that it ends and the one that it begins, each as `<type>/<step>`. */
export interface Transition {
  readonly from?: string;
  readonly to?: string;
}

type VolumeOrClaim = PersistentVolume & PersistentVolumeClaim;

function operationStepOf(volume: PersistentVolume | null): string | undefined {
  const operation = volume === null ? undefined : operationOf(volume);
  return operation && `${operation.type}/${operation.step}`;
}

/** Growth is no operation. Each of its steps ends when the next of these fields gets its new value. */
const growth: readonly (Transition & { field(object: VolumeOrClaim): string | undefined })[] = [
  { field: ({ spec }) => spec.resources?.requests.storage, to: 'Grow/Request' },
  { field: ({ metadata }) => metadata.annotations?.[growRequestAnnotation], from: 'Grow/Request', to: 'Grow/Resize' },
  { field: ({ metadata }) => metadata.annotations?.[grownAnnotation], from: 'Grow/Resize', to: 'Grow/Report' },
  { field: ({ status }) => status?.capacity?.storage, from: 'Grow/Report' },
];

/** `before` is null for a new object. */
export function transitionOf(before: VolumeOrClaim | null, after: VolumeOrClaim): Transition {
  const isBound = before?.status?.phase === 'Bound';
  const grows = growth.find(({ field }) => isBound && field(after) !== undefined && field(after) !== field(before));
  return grows ?? { from: operationStepOf(before), to: operationStepOf(after) };
}

/** The step that a claim and its volume are in. */
export function stepOf(claim: PersistentVolumeClaim, volume: PersistentVolume): string | undefined {
  const values = growth.map(({ field }) => bytesOf(field(claim) ?? field(volume)));
  return operationStepOf(volume) ?? growth[values.lastIndexOf(values[0])].to;
}
