import { milliOf, unitsOf } from '../../apimachinery/quantity.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { podRequirements } from '../container/resources.ts';

export interface Refusal {
  readonly reason: string;
  readonly message: string;
}

/** A resource of which the node has too little for a pod. */
export interface Shortage {
  readonly name: string;
  /** How much more there would have to be, in the unit of the resource's requests. */
  readonly amount: number;
  readonly refusal: Refusal;
}

const measures = { cpu: milliOf, memory: unitsOf, pods: unitsOf } as const;
const isMeasured = (name: string): name is keyof typeof measures => Object.hasOwn(measures, name);

/** How much of a resource a pod keeps from others. */
export function requestOf(pod: Pod, name: string): number {
  if (name === 'pods') return 1;
  return isMeasured(name) ? measures[name](podRequirements(pod).requests?.[name]) : 0;
}

const isOver = (pod: Pod): boolean => pod.status?.phase === 'Succeeded' || pod.status?.phase === 'Failed';

/**
 * What the node lacks to take a pod on beside those it has: a scheduler that did not know, or none at all, may have put it
 * here.
 */
export function shortagesFor(
  pod: Pod,
  others: readonly Pod[],
  allocatable: Readonly<Record<string, string>>,
): readonly Shortage[] {
  const active = others.filter((other) => !isOver(other));
  return (['pods', 'cpu', 'memory'] as const).flatMap((name) => {
    const requested = requestOf(pod, name);
    const capacity = measures[name](allocatable[name]);
    const used = active.reduce((sum, other) => sum + requestOf(other, name), 0);
    if (requested === 0 || requested + used <= capacity) return [];
    const facts = `requested: ${requested}, used: ${used}, capacity: ${capacity}`;
    const refusal = { reason: `OutOf${name}`, message: `Node didn't have enough resource: ${name}, ${facts}` };
    return [{ name, amount: requested + used - capacity, refusal }];
  });
}

/** Why the node cannot take a pod on; undefined: it can. */
export const refusal = (...args: Parameters<typeof shortagesFor>): Refusal | undefined =>
  shortagesFor(...args)[0]?.refusal;
