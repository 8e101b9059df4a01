// Turns the replies about nodes whose Lease is late into verdicts. There is no I/O and no clock
// here. `MachineUnreachable` lets pods be replaced, so every doubt counts against that verdict.
//
// 1. For each node, combine the leader's finding with those of the witnesses (`agreedState`).
// 2. If the machine answers, only its daemon is silent: `DaemonSilent`.
// 3. If the machine is silent, count the lost nodes. If they are many, the network is the likelier
//    cause: `ManyNodesUnreachable`.
// 4. If they would be many together with the witnesses that have not replied, give no verdict yet.
// 5. Otherwise the machine is lost alone: `MachineUnreachable`.

import { isNodeReady } from '../../apimachinery/conditions.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { isAgreedDown, isSuspectedDown, type NodeLoss } from '../rules/node-loss.ts';
import type { PathState } from '../rules/reachability.ts';

/** A loss of more nodes than this is a mass failure in a cluster of any size. */
const maxLostNodes = 10;

/** What was said about one node. */
export interface Testimony {
  readonly node: Node;
  readonly leader: PathState;
  /** Includes the leader's node, if that is a witness. */
  readonly witnesses: readonly PathState[];
  /** Otherwise `leader` is the result of a bare handshake, which knows neither the node's past nor its pods. */
  readonly isLeaderWitness: boolean;
}

export interface Inquiry {
  readonly testimonies: readonly Testimony[];
  readonly allNodes: readonly Node[];
  /** How many nodes could have been witnesses, how many were asked, and how many of those have not replied. */
  readonly witnesses: { readonly eligible: number; readonly asked: number; readonly missing: number };
}

/**
 * A machine is silent only if the leader's own probes say so, so no agent can have a node declared
 * dead. The witnesses that find it silent must also outnumber those that it answers.
 */
function agreedState({ node, leader, witnesses, isLeaderWitness }: Testimony): PathState {
  const count = (state: PathState): number => witnesses.filter((each) => each === state).length;
  // A bare handshake also fails with a live node behind NAT, on which honest witnesses abstain.
  const dissent = count('answers') + (isLeaderWitness ? 0 : count('unknown'));
  if (leader === 'silent' && count('silent') > dissent) return 'silent';

  // A machine that answers again may have rebooted without its pods. Only a witness can tell, and abstains if so.
  if (isSuspectedDown(node)) return leader !== 'unknown' && count('answers') > 0 ? 'answers' : 'unknown';
  return leader === 'answers' || count('answers') > 0 ? 'answers' : 'unknown';
}

/** When so many nodes go at once, the network is the likelier cause, and the rest could not take their pods. */
const areMany = (lostNodes: number, allNodes: number): boolean =>
  lostNodes > maxLostNodes || (lostNodes >= 2 && lostNodes >= allNodes / 2);

/** Returns the verdict for each testimony. Undefined: nothing is proven, and the node's verdict stays as it is. */
export function verdictsOf({ testimonies, allNodes, witnesses }: Inquiry): (NodeLoss | undefined)[] {
  const states = new Map(testimonies.map((testimony) => [testimony.node.metadata.name, agreedState(testimony)]));
  function isLost(node: Node): boolean {
    const state = states.get(node.metadata.name);
    return state === 'silent' || (isSuspectedDown(node) && state !== 'answers');
  }

  // When many nodes fail together, their Leases become late up to 10 s apart, so the first inquiry sees only some of
  // them. A witness that does not reply is probably lost too. If several do not reply, assume that the same share of
  // the other nodes is lost. If that would be a mass failure, give no verdict yet.
  const { eligible, asked, missing } = witnesses;
  const alsoLost = missing > 1 ? (missing / asked) * eligible : missing;
  function lossAmong(group: readonly Node[]): NodeLoss | undefined {
    const lost = group.filter(isLost).length;
    if (areMany(lost, group.length)) return 'ManyNodesUnreachable';
    return areMany(lost + alsoLost, group.length) ? undefined : 'MachineUnreachable';
  }

  return testimonies.map(({ node }) => {
    const state = states.get(node.metadata.name);
    if (state !== 'silent') return state === 'answers' ? 'DaemonSilent' : undefined;

    // Nodes that are lost one by one make no mass failure, so a Ready node is counted among the Ready ones, and a
    // node that was lost alone until it became NotReady stays so. Any other NotReady node is counted among all,
    // because in a mass failure a node may be NotReady before its turn.
    if (isNodeReady(node)) return lossAmong(allNodes.filter(isNodeReady));
    return isAgreedDown(node) ? 'MachineUnreachable' : lossAmong(allNodes);
  });
}
