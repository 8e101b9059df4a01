import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import {
  UpgradeStep_Action as Action,
  NodeRelease,
  type UpgradeStep,
  UpgradesClient,
} from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { duplicateConditionOf } from '../apimachinery/balsa/duplicate-node.ts';
import { wireguardFailureOf } from '../apimachinery/balsa/network-encryption.ts';
import { brokenPathsOf } from '../apimachinery/balsa/pod-network.ts';
import { findCondition } from '../apimachinery/conditions.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { findAgent, findNode, type KubeletDialer } from '../rpc/kubelet-target.ts';
import { callPeer, type PeerAccess } from '../rpc/peer-control.ts';
import { failingChecks } from '../rpc/readiness.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import type { Member, Store } from '../store/store.ts';
import { sendToAgent, tooOld } from '../upgrade/agent-route.ts';
import { type NodeUpgrader, stepTimeoutMs } from '../upgrade/node-upgrader.ts';

export interface UpgradeRouting {
  readonly ownName: string;
  readonly upgrader: NodeUpgrader;
  readonly store: Store;
  readonly peers: PeerAccess;
  readonly kubeletDialer: KubeletDialer | undefined;
}

/**
 * compat(0.2.0): Returns only the problems that earlier releases also count. The node itself names its failing components, and a
 * shortage or another network's condition says nothing about a release.
 */
export function problemsOf(node: Node | undefined): string[] {
  if (node === undefined) return [];
  const ready = findCondition(node.status?.conditions, 'Ready');
  if (ready?.status !== 'True') return [`it is NotReady: ${ready?.message || ready?.reason || 'no status yet'}`];
  const message = (duplicateConditionOf(node) ?? wireguardFailureOf(node) ?? brokenPathsOf(node))?.message;
  return message ? [message] : [];
}

async function onThisServer(
  { upgrader, store }: UpgradeRouting,
  caller: RestCaller,
  step: UpgradeStep,
): Promise<NodeRelease> {
  const reply = await upgrader.take(step);
  if (step.action !== Action.DESCRIBE || reply.problems.length > 0) return reply;
  const [checks, { errors }, node] = await Promise.all([
    failingChecks(caller),
    store.status(),
    findNode(caller, step.node),
  ]);
  const failing = checks.map(({ name, reason }) => `the check ${name} fails: ${reason}`);
  return { ...reply, problems: [...failing, ...errors, ...problemsOf(node)] };
}

async function onPeer(member: Member, peers: PeerAccess, step: UpgradeStep): Promise<NodeRelease> {
  const deadline = Date.now() + stepTimeoutMs(step);
  try {
    return await callPeer<UpgradesClient, NodeRelease>(member, peers, UpgradesClient, (client, done) =>
      client.step({ ...step, forwarded: true }, new Metadata(), { deadline }, done),
    );
  } catch (error) {
    const { code, details, message } = error as ServiceError;
    // compat(0.1.1)
    if (code === status.UNIMPLEMENTED)
      return NodeRelease.create({ ...tooOld, problems: [`${tooOld.refusal}: upgrade this server first`] });
    throw apiError(code === status.INVALID_ARGUMENT ? 'BadRequest' : 'ServiceUnavailable', details ?? message);
  }
}

async function onAgent(routing: UpgradeRouting, caller: RestCaller, step: UpgradeStep): Promise<NodeRelease> {
  const { node, target } = await findAgent(caller, step.node, routing.kubeletDialer);
  const reply = await sendToAgent(target, routing.peers.tls, step);
  return { ...reply, problems: [...reply.problems, ...problemsOf(node)] };
}

/** Takes an administrator's step to its node, and adds what the cluster knows of that node's health. */
export async function routeUpgradeStep(
  routing: UpgradeRouting,
  caller: RestCaller,
  step: UpgradeStep,
): Promise<NodeRelease> {
  if (step.node === '') throw apiError('BadRequest', 'node: a name is required');
  if (step.node === routing.ownName || step.forwarded) return onThisServer(routing, caller, step);
  const member = (await routing.store.members()).find(({ name }) => name === step.node);
  return member === undefined ? onAgent(routing, caller, step) : onPeer(member, routing.peers, step);
}
