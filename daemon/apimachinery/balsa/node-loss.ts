// The leader's verdict on a node whose Lease is late, for controllers and for balsactl.
import { findCondition } from '../conditions.ts';
import type { Node } from '../types/core-v1.ts';

/** True while the node is silent, and absent otherwise. Its reason is a `NodeLoss`, and its message names the witnesses. */
export const nodeLossCondition = 'HeartbeatLost';

/**
 * - `MachineUnreachable`: the other nodes agree that the machine answers nothing.
 * - `DaemonSilent`: the machine answers, so its pods probably still serve.
 * - `ManyNodesUnreachable`: so many nodes went at once that Kubernetes' own times apply.
 */
const nodeLosses = ['MachineUnreachable', 'DaemonSilent', 'ManyNodesUnreachable'] as const;
export type NodeLoss = (typeof nodeLosses)[number];

export function nodeLossOf(node: Node): NodeLoss | undefined {
  const condition = findCondition(node.status?.conditions, nodeLossCondition);
  return condition?.status === 'True' ? nodeLosses.find((loss) => loss === condition.reason) : undefined;
}

/** Kubernetes has no field for a shutdown: its kubelet, like Balsa's, puts this into the Ready condition's message. */
export const shutdownMessage = 'node is shutting down';

/** The node's other problems follow in that message, and may quote any text. */
export const reportsShutdown = (node: Node): boolean =>
  findCondition(node.status?.conditions, 'Ready')?.message?.replace(/^\[/, '').startsWith(shutdownMessage) ?? false;

/** `<from>/` while the node is away, and `<from>/<until>` from its return until the replicas are spread again. */
export const absenceAnnotation = 'balsa.io/absence';

export const absenceOf = (node: Node): string | undefined => node.metadata.annotations?.[absenceAnnotation];
