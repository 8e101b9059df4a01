// Checks and requests the moves of claims to a node. No move starts unless all of them can move.
import { basename, join } from 'node:path';
import { VolumeOperation as OperationReply } from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import { claimsOf } from '../../../apimachinery/claim-users.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolumeClaim, Pod } from '../../../apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../../apimachinery/types/resources.ts';
import { classOf } from '../../../apimachinery/volume-match.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { nodeMatchesVolume } from '../../directories/rules/node-match.ts';
import {
  classDirectoryOf,
  isMissing,
  type LocalPath,
  localPathOf,
  localPathRootOf,
  volumesDirectoryIn,
} from '../../directories/rules/volume.ts';
import { whyNoSwitchTo, whyPrimaryIsNotCurrent } from '../../replication/rules/operations.ts';
import { copyOn, replicationOf } from '../../replication/rules/record.ts';
import { whyNodeHoldsNoCopy } from '../../replication/rules/report.ts';
import { whyNodeTakesNoPart, whyNodeTakesNoVolume } from '../rules/move-target.ts';
import { describeOperation, operationOf, outcomesOf, type VolumeOperation } from '../rules/operation.ts';
import { newOperationId, requestOperation } from '../rules/operation-writes.ts';
import { type ClaimName, type LocalClaim, localClaim, requireAllowed } from './claims.ts';
import { cannotRun, requirePodsFollow } from './move-pods.ts';
import { replyFor } from './operations.ts';

export interface MoveOptions {
  /** If true, the move may also delete pods that no controller would recreate. */
  readonly force?: boolean;
  /** If true, the moves are checked but not started. */
  readonly dryRun?: boolean;
}

interface Request extends MoveOptions {
  readonly client: ApiClient;
  readonly caller: Identity;
  readonly node: Node;
  /** All pods that have not finished. */
  readonly pods: readonly Pod[];
}

interface Move extends LocalClaim {
  readonly name: ClaimName;
  readonly target: LocalPath;
  readonly isSwitch?: true;
}

const refusal = (text: string): Error => apiError('BadRequest', text);

export const goesWithPod = ({ metadata }: PersistentVolumeClaim): boolean =>
  metadata.ownerReferences?.some(({ kind, controller }) => kind === 'Pod' && controller) === true;

async function targetOf({ client, node }: Request, { volume, local }: LocalClaim): Promise<LocalPath> {
  const name = classOf(volume);
  const storageClass = name === '' ? undefined : await unlessNotFound(client.get(storageclasses, { name }));
  const parent = volumesDirectoryIn(classDirectoryOf(storageClass), local.path) ?? localPathRootOf(node);
  if (parent === undefined) throw refusal(`node ${node.metadata.name} has not said where its volumes go`);
  return { volume: local.volume, node: node.metadata.name ?? '', path: join(parent, basename(local.path)) };
}

function whyCopiesCannotMove({ volume }: LocalClaim, node: Node): string | undefined {
  const record = replicationOf(volume);
  if (!record?.copies.length) return undefined;
  if (copyOn(record, keyOf(node)) !== undefined) return whyNoSwitchTo(record, keyOf(node));
  if (copyOn(record, record.primary)?.state === 'Seed')
    return 'its first copy is not set up yet: see balsactl volume list';
  return whyPrimaryIsNotCurrent(record) ?? whyNodeHoldsNoCopy(node);
}

async function checkedMove(request: Request, found: LocalClaim): Promise<Move> {
  const { client, caller, node } = request;
  const { claim, volume, local } = found;
  const subject = `the claim ${keyOf(claim)}`;
  await requireAllowed(client, caller, { verb: 'update', resource: 'persistentvolumes', name: local.volume });
  const name = { namespace: claim.metadata.namespace ?? '', claim: claim.metadata.name ?? '' };
  const operation = operationOf(volume);
  if (operation?.type === 'Move' && operation.step !== 'Undo' && operation.target.node === node.metadata.name)
    return { ...found, name, target: operation.target };
  if (local.node === node.metadata.name && operation?.type !== 'Move') return { ...found, name, target: local };
  if (operation !== undefined)
    throw apiError('Conflict', `${subject} ${describeOperation(operation)}: wait, or balsactl volume cancel`);
  if (claim.metadata.deletionTimestamp !== undefined) throw refusal(`${subject} is being deleted`);
  if (goesWithPod(claim)) throw refusal(`${subject} is ephemeral: it would be deleted with its pod`);
  if (isMissing(volume)) throw refusal(`${subject} cannot move: ${volume.status?.message}`);
  const source = await unlessNotFound(client.get(nodes, { name: local.node }));
  const sourceProblem = source === undefined ? `node ${local.node} is gone` : whyNodeTakesNoPart(source);
  const problem = sourceProblem ?? whyNodeTakesNoVolume(node) ?? whyCopiesCannotMove(found, node);
  if (problem !== undefined) throw refusal(`${subject} cannot move: ${problem}`);

  const standby = replicationOf(volume)?.copies.find((copy) => copy.node === node.metadata.name);
  if (standby !== undefined)
    return { ...found, name, target: { ...local, node: standby.node, path: standby.path }, isSwitch: true };
  return { ...found, name, target: await targetOf(request, found) };
}

/** The claims of a pod that have to move with it. */
async function claimsThatFollow({ client, node }: Request, pod: Pod): Promise<string[]> {
  const following: string[] = [];
  for (const name of claimsOf(pod)) {
    const claim = await unlessNotFound(
      client.get(persistentvolumeclaims, { namespace: pod.metadata.namespace ?? '', name }),
    );
    if (!claim?.spec.volumeName || goesWithPod(claim)) continue;
    const volume = await unlessNotFound(client.get(persistentvolumes, { name: claim.spec.volumeName }));
    if (volume === undefined || nodeMatchesVolume(node, volume)) continue;
    if (localPathOf(volume) === undefined)
      throw cannotRun(pod, node, `its claim ${name} has a volume that cannot move`);
    following.push(name);
  }
  return following;
}

const isOrdered = ({ volume }: Move): boolean => operationOf(volume)?.type === 'Move';
const isThere = (move: Move): boolean => !isOrdered(move) && move.local.node === move.target.node;

const usersOf = ({ pods }: Request, { name }: Move): Pod[] =>
  pods.filter((pod) => pod.metadata.namespace === name.namespace && claimsOf(pod).includes(name.claim));

/** Returns the moves of the claim `first` and of every claim that has to move with it, because a pod uses both. */
async function groupOf(request: Request, first: ClaimName): Promise<Move[]> {
  const { client, caller } = request;
  const { namespace } = first;
  const group: Move[] = [];
  const names = new Set([first.claim]);
  for (const claim of names) {
    const move = await checkedMove(request, await localClaim(client, caller, 'update', { namespace, claim }));
    group.push(move);
    if (isThere(move)) continue;
    if (isOrdered(move)) {
      for (const name of operationOf(move.volume)?.group ?? []) {
        const other = (await unlessNotFound(client.get(persistentvolumes, { name })))?.spec.claimRef?.name;
        if (other !== undefined) names.add(other);
      }
      continue;
    }
    for (const pod of usersOf(request, move))
      for (const other of await claimsThatFollow(request, pod)) names.add(other);
  }
  return group;
}

/**
 * If some volumes of the group are already moving, returns the ID of their operation, so that the other volumes get the same ID.
 */
function idInFlight(group: readonly Move[]): string | undefined {
  const id = group.flatMap((move) => (isOrdered(move) && operationOf(move.volume)?.id) || [])[0];
  const ended = group.find(({ volume }) => outcomesOf(volume).some((outcome) => outcome.id === id && outcome.error));
  if (ended !== undefined)
    throw apiError(
      'Conflict',
      `a move with the claim ${keyOf(ended.claim)} is failing: wait, or balsactl volume cancel`,
    );
  return id;
}

async function orderGroup(
  { client, caller, force, dryRun }: Request,
  group: readonly Move[],
): Promise<OperationReply[]> {
  const moving = group.filter((move) => !isThere(move)).sort((a, b) => (a.local.volume < b.local.volume ? -1 : 1));
  const volumes = moving.map(({ local }) => local.volume);
  const order = { orderedBy: caller.name, ...(force && { force }), ...(volumes.length > 1 && { group: volumes }) };
  const ordered = new Map<Move, VolumeOperation>();
  // The volumes are sorted, so concurrent requests write to the same volume first, and all continue with the ID that is
  // stored there.
  let id = idInFlight(group) ?? newOperationId();
  for (const move of dryRun ? [] : moving) {
    const { local, volume, target, isSwitch } = move;
    const spec = { ...order, id, type: 'Move', target, ...(isSwitch && { isSwitch }) } as const;
    const operation = operationOf(volume) ?? (await requestOperation(client, local.volume, spec));
    ordered.set(move, operation);
    id = operation.id;
  }
  return group.map((move) => {
    const operation = ordered.get(move);
    if (operation !== undefined) return replyFor(move.name, operation);
    const message = isThere(move) ? `it is on node ${move.target.node} already` : '';
    return OperationReply.create({ ...move.name, type: 'Move', message });
  });
}

/**
 * Returns an operation for each of `claims`, and for each other claim that has to move with them. An operation has no
 * step if its claim is already on the target node, or after a dry run. `client` acts as the administrator.
 */
export async function requestMoves(
  client: ApiClient,
  caller: Identity,
  claims: readonly ClaimName[],
  nodeName: string,
  options: MoveOptions = {},
): Promise<OperationReply[]> {
  const names = claims.map(({ namespace, claim }) => ({ namespace: namespace || 'default', claim }));
  for (const name of names) {
    const { local } = await localClaim(client, caller, 'update', name);
    await requireAllowed(client, caller, { verb: 'update', resource: 'persistentvolumes', name: local.volume });
  }
  if (names.length === 0) return [];
  if (nodeName === '') throw refusal('name the node to move to');
  const node = await client.get(nodes, { name: nodeName });
  const unfinished = (await client.list(pods)).items.filter(
    ({ status }) => !['Succeeded', 'Failed'].includes(status?.phase ?? ''),
  );
  const request = { ...options, client, caller, node, pods: unfinished };
  const groups: Move[][] = [];
  for (const { namespace, claim } of names)
    if (!groups.flat().some(({ name }) => name.namespace === namespace && name.claim === claim))
      groups.push(await groupOf(request, { namespace, claim }));
  const unordered = groups.flat().filter((move) => !isThere(move) && !isOrdered(move));
  const moving = new Set(unordered.flatMap((move) => usersOf(request, move)));
  await requirePodsFollow(client, { moving, all: unfinished, node, force: options.force === true });
  const replies: OperationReply[] = [];
  for (const group of groups) replies.push(...(await orderGroup(request, group)));
  return replies;
}
