// The leader's verdict on a node whose Lease is late, and what may be done about it.
//
// The harder a step is to undo, the more certainty it needs. There are three degrees.
// 1. A suspicion may steer traffic: `isSuspectedDown`, or the finding of a node's own judge in daemon/node-loss/reachability/.
// 2. Replacing a pod needs agreement: `isAgreedDown`. The machine may only be cut off, with its pods still running,
//    so the pod must also be one that may run twice.
// 3. Moving a volume's writer needs proof that the old writer can acknowledge nothing. No verdict gives that proof.
//    Agreement only lets the leader ask for a failover, and the arbiter of the replicated volume decides.
import { findCondition } from '../../apimachinery/conditions.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';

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

/** The node's heartbeats have stopped, so the status of its pods is out of date. The pods may well still serve. */
export function isSilent(node: Node | null | undefined): boolean {
  if (!node) return false;
  return nodeLossOf(node) !== undefined || findCondition(node.status?.conditions, 'Ready')?.status === 'Unknown';
}

/** Only `balsad` is silent: the machine answers. */
export const isOnlyDaemonSilent = (node: Node): boolean => nodeLossOf(node) === 'DaemonSilent';

/** The reason of a pod's Ready condition that is false only because its `balsad` is silent. */
export const presumedServing = 'PresumedServing';

/** Such a pod stays a ready endpoint of a Service that has no other. */
export function isPresumedServing(pod: Pod): boolean {
  const ready = findCondition(pod.status?.conditions, 'Ready');
  return ready?.status === 'False' && ready.reason === presumedServing;
}

/** The machine does not answer, alone or among many. That is enough to steer traffic away from it. */
export function isSuspectedDown(node: Node): boolean {
  const loss = nodeLossOf(node);
  return loss === 'MachineUnreachable' || loss === 'ManyNodesUnreachable';
}

/** The leader and its witnesses agree that the machine does not answer, and that the fault is not the network's. */
export const isAgreedDown = (node: Node): boolean => nodeLossOf(node) === 'MachineUnreachable';

/** Kubernetes has no field for a shutdown: its kubelet, like Balsa's, puts this into the Ready condition's message. */
export const shutdownMessage = 'node is shutting down';

/** The node's other problems follow in that message, and may quote any text. */
export const reportsShutdown = (node: Node): boolean =>
  findCondition(node.status?.conditions, 'Ready')?.message?.replace(/^\[/, '').startsWith(shutdownMessage) ?? false;

/** `<from>/` while the node is away, and `<from>/<until>` from its return until the replicas are spread again. */
export const absenceAnnotation = 'balsa.io/absence';

export const absenceOf = (node: Node): string | undefined => node.metadata.annotations?.[absenceAnnotation];

/** When the machine was last agreed to be down, without a cordon or a shutdown: times, separated by commas. */
export const lossesAnnotation = 'balsa.io/losses';
export const maxRecordedLosses = 3;
export const lossWindowMs = 1_800_000;

export const recentLossesOf = (node: Node, now: number): string[] =>
  (node.metadata.annotations?.[lossesAnnotation] ?? '')
    .split(',', maxRecordedLosses)
    .filter((time) => Math.abs(now - Date.parse(time)) < lossWindowMs);
