// When a lost node's pod is replaced ahead of Kubernetes' times. The failover controller acts on this answer, and
// `balsactl status` and a drain's dry run predict from it.
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { isAgreedDown, isOnlyDaemonSilent, isSuspectedDown } from './node-loss.ts';
import {
  type ReplacementLookups,
  type ReplacementObstacle,
  standardNodeTimes,
  whyNotReplaceable,
} from './pod-replacement.ts';

export interface NodeLossSettings {
  readonly nodeMonitorGraceMs: number;
  readonly nodeEvictionRate: number;
}

/** Such settings overrule `fast-failover`: the owner wants pods to wait for their node. */
export const asksForPatience = ({ nodeMonitorGraceMs, nodeEvictionRate }: NodeLossSettings): boolean =>
  nodeMonitorGraceMs > standardNodeTimes.monitorGraceMs || nodeEvictionRate <= 0;

/** The taint comes after the grace period, and not if most of a zone is silent. */
const isTaintedUnreachable = ({ spec }: Node): boolean =>
  (spec?.taints ?? []).some(({ key, effect }) => key === 'node.kubernetes.io/unreachable' && effect === 'NoExecute');

export type EarlyReplacement =
  | { readonly when: 'now' | 'onceAgreedDown' | 'onceTainted' }
  | { readonly when: 'never'; readonly obstacle: ReplacementObstacle | 'ManyNodesUnreachable' };

/** Supposes that `fast-failover` is on, and is not overruled. */
export function earlyReplacementOf(pod: Pod, node: Node, lookups: ReplacementLookups): EarlyReplacement {
  const obstacle = whyNotReplaceable(pod, lookups);
  if (obstacle !== undefined) return { when: 'never', obstacle };
  if (isSuspectedDown(node) && !isAgreedDown(node)) return { when: 'never', obstacle: 'ManyNodesUnreachable' };

  // A silent balsad may only be restarting. Another scheduler does not know the verdict, and could choose the dead
  // node again and again.
  const { schedulerName = 'default-scheduler' } = pod.spec;
  const needsTaint = isOnlyDaemonSilent(node) || schedulerName !== 'default-scheduler';
  if (needsTaint && !isTaintedUnreachable(node)) return { when: 'onceTainted' };
  return { when: isAgreedDown(node) || isOnlyDaemonSilent(node) ? 'now' : 'onceAgreedDown' };
}
