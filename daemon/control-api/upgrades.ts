import {
  UpgradeStep_Action as Action,
  type NodeRelease,
  type UpgradeStep,
  UpgradesService,
} from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { duplicateConditionOf } from '../apimachinery/balsa/duplicate-node.ts';
import { wireguardFailureOf } from '../apimachinery/balsa/network-encryption.ts';
import { brokenPathsOf } from '../apimachinery/balsa/pod-network.ts';
import { findCondition } from '../apimachinery/conditions.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { callNode, findNode, isServer, locateNode, type NodeAccess } from '../rpc/call-node.ts';
import { failingChecks } from '../rpc/readiness.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import type { Store } from '../store/store.ts';
import { type NodeUpgrader, stepTimeoutMs } from '../upgrade/node-upgrader.ts';

export interface UpgradeRouting {
  readonly ownName: string;
  readonly upgrader: NodeUpgrader;
  readonly store: Store;
  readonly access: NodeAccess;
}

/**
 * Returns the problems of a Node that could be its release's. The node itself names its failing components, and a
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

/** Takes an administrator's step to its node, and adds what the cluster knows of that node's health. */
export async function routeUpgradeStep(
  routing: UpgradeRouting,
  caller: RestCaller,
  step: UpgradeStep,
): Promise<NodeRelease> {
  if (step.node === '') throw apiError('BadRequest', 'node: a name is required');
  if (step.node === routing.ownName || step.forwarded) return onThisServer(routing, caller, step);

  const node = await locateNode(routing.store, caller, step.node);
  const reply = await callNode(routing.access, node, UpgradesService.step, step, { timeoutMs: stepTimeoutMs(step) });
  return isServer(node) ? reply : { ...reply, problems: [...reply.problems, ...problemsOf(node)] };
}
