// The report on its components' health that a node writes to its Node object.
import type { ComponentStatus } from '../../lib/components/component.ts';
import { findCondition } from '../conditions.ts';
import type { Node } from '../types/core-v1.ts';

/** True while a component fails. It does not taint the node. */
export const componentsCondition = 'ComponentsDegraded';

/** A `ComponentReport` in JSON. The kubelet writes it together with the condition. */
export const componentsAnnotation = 'balsa.io/components';

export interface ComponentReport {
  /** The number of components, without their parts and the leader's components. */
  readonly total: number;
  /** The components that do not run or have a message. All others run. */
  readonly components: readonly ComponentStatus[];
}

export const isFailing = ({ state }: { readonly state: string }): boolean =>
  state === 'failed' || state === 'unhealthy';

/** A report leaves out what passes within moments, so a component that is still starting in it is stuck. */
export const failuresIn = (report: ComponentReport | undefined): ComponentStatus[] =>
  report?.components.filter(({ state }) => state !== 'running') ?? [];

const isComponent = (value: Partial<ComponentStatus> | null): boolean =>
  [value?.name, value?.state, value?.message].every((text) => typeof text === 'string') &&
  [value?.kind ?? '', value?.cause ?? ''].every((text) => typeof text === 'string') &&
  Number.isInteger(value?.restarts);

/** Returns the report that the node wrote last, however old it is. */
export function lastComponentReportOf({ metadata }: Node): ComponentReport | undefined {
  try {
    const { total, components } = JSON.parse(metadata.annotations?.[componentsAnnotation] ?? '{}');
    return Number.isInteger(total) && components.every(isComponent) ? { total, components } : undefined;
  } catch {
    return undefined; // Somebody has edited it, and the node writes it again.
  }
}

/**
 * compat(0.2.0): Whether the node has gone back to a release before 0.3.0. Its kubelet renews only the heartbeats of its own conditions, and
 * leaves the newer release's annotations in place.
 */
export function isRolledBack({ status }: Node): boolean {
  const [ready, condition] = ['Ready', componentsCondition].map((type) => findCondition(status?.conditions, type));
  return condition !== undefined && condition.lastHeartbeatTime !== ready?.lastHeartbeatTime;
}

/** compat(0.2.0): Returns an annotation that kubelets write since 0.3.0, unless the node's kubelet is older now. */
export const reportedAnnotation = (node: Node, key: string): string | undefined =>
  isRolledBack(node) ? undefined : node.metadata.annotations?.[key];

/** Returns the report if it is current. That of a node which is silent or rolled back is not. */
export function componentReportOf(node: Node): ComponentReport | undefined {
  const ready = findCondition(node.status?.conditions, 'Ready');
  const condition = findCondition(node.status?.conditions, componentsCondition);
  if (ready === undefined || ready.status === 'Unknown' || condition === undefined) return undefined;
  return isRolledBack(node) ? undefined : lastComponentReportOf(node);
}
