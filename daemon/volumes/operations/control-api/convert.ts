// Checks and requests the conversion of a claim, and of the claims that are backed up with it, into file-backed volumes.
// A conversion can also make the claims of a pod replicated, or take that back.

import {
  type ConvertRequest,
  type ConvertResponse,
  VolumeOperation as OperationReply,
  type SetReplicasRequest,
} from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import { claimsOf, podsUsing } from '../../../apimachinery/claim-users.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, Pod } from '../../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { boundClaims } from '../../backups/control-api/backups.ts';
import { claimsAtOneMoment } from '../../backups/rules/backup-consistency.ts';
import { bytesOf, sizeOf } from '../../directories/rules/size.ts';
import { isMissing, localPathOf } from '../../directories/rules/volume.ts';
import { whyPrimaryIsNotCurrent } from '../../replication/rules/operations.ts';
import { whyClusterCannotReplicate } from '../../replication/rules/placement.ts';
import { isReplicated, replicationOf } from '../../replication/rules/record.ts';
import { whyNodeHoldsNoCopy } from '../../replication/rules/report.ts';
import { isConverted } from '../rules/conversion.ts';
import { whyNodeTakesNoVolume } from '../rules/move-target.ts';
import { operationOf, outcomesOf } from '../rules/operation.ts';
import { newOperationId, type OperationSpec, operationFor, requestOperation } from '../rules/operation-writes.ts';
import { type LocalClaim, localClaim, requireAllowed, requireReadyNode } from './claims.ts';
import { goesWithPod } from './move.ts';
import { requirePodsFollow } from './move-pods.ts';
import { replyFor } from './operations.ts';

const refusal = (text: string): Error => apiError('BadRequest', text);

const nameOf = ({ claim: { metadata } }: LocalClaim) => ({
  namespace: metadata.namespace ?? '',
  claim: metadata.name ?? '',
});

const capacityOf = ({ volume }: LocalClaim): string => volume.spec.capacity?.['storage'] ?? '0';

/** A conversion reserves disk space that no ResourceQuota counts, so the right to update the claim is not enough. */
async function allowedClaim(client: ApiClient, caller: Identity, namespace: string, claim: string) {
  const found = await localClaim(client, caller, 'update', { namespace, claim });
  await requireAllowed(client, caller, { verb: 'update', resource: 'persistentvolumes', name: found.local.volume });
  return found;
}

/** Returns the other claims that a backup copies in the same freeze. Any of them can make that freeze long. */
async function frozenWith(client: ApiClient, named: LocalClaim, neighbours: readonly Pod[]) {
  const { bound } = await boundClaims(client, nameOf(named).namespace);
  const candidates = bound
    .filter(({ claim, leftOutBecause }) => leftOutBecause === undefined && !goesWithPod(claim))
    .filter(({ volume }) => localPathOf(volume)?.node === named.local.node)
    .map(({ claim }) => claim);
  return claimsAtOneMoment(named.claim, candidates, neighbours).filter((claim) => claim !== named.claim);
}

/** Returns the other claims of the claim's pods. A pod can follow a failover only if all its claims are replicated. */
async function usedWith(client: ApiClient, named: LocalClaim, neighbours: readonly Pod[]) {
  const { bound } = await boundClaims(client, nameOf(named).namespace);
  const candidates = bound.filter(
    ({ claim, volume }) => !goesWithPod(claim) && localPathOf(volume)?.node === named.local.node,
  );
  const byName = new Map(candidates.map(({ claim }) => [claim.metadata.name, claim]));

  const names = new Set([nameOf(named).claim]);
  for (const name of names) {
    const ofItsPods = neighbours.map(claimsOf).filter((claims) => claims.includes(name));
    for (const other of ofItsPods.flat()) if (byName.has(other)) names.add(other);
  }
  return [...names].slice(1).map((name) => byName.get(name)!);
}

const needsConversion = ({ volume }: LocalClaim, replicas: OperationSpec['replicas']): boolean =>
  replicas === undefined ? !isConverted(volume) : isReplicated(volume) !== (replicas === 2);

function requireSize(named: LocalClaim, size: string, replicas: OperationSpec['replicas']): void {
  const subject = `the claim ${keyOf(named.claim)}`;
  if (!(bytesOf(size) > 0)) throw refusal('--size takes a quantity, such as 20Gi');
  if (bytesOf(size) < sizeOf(named.volume)) throw refusal(`${subject} has ${capacityOf(named)}, and cannot shrink`);

  const inFlight = operationOf(named.volume);
  if (inFlight?.type === 'Convert' && bytesOf(inFlight.size) !== bytesOf(size))
    throw apiError('Conflict', `${subject} is being converted to another size: wait, or balsactl volume cancel`);
  if (!needsConversion(named, replicas) && bytesOf(size) > sizeOf(named.volume))
    throw refusal(
      `${subject} ${replicas === undefined ? 'is file-backed already' : 'needs no conversion'}: to grow it, raise its storage request`,
    );
}

function requireConvertible({ claim, volume }: LocalClaim, order: OperationSpec): void {
  const subject = `the claim ${keyOf(claim)}`;
  if (claim.metadata.deletionTimestamp !== undefined) throw refusal(`${subject} is being deleted`);
  if (goesWithPod(claim)) throw refusal(`${subject} is ephemeral: it would be deleted with its pod`);
  if (isMissing(volume)) throw refusal(`${subject} cannot be converted: ${volume.status?.message}`);
  const record = replicationOf(volume);
  const problem = record && whyPrimaryIsNotCurrent(record);
  if (problem !== undefined) throw refusal(`${subject} cannot be converted: ${problem}`);
  // Throws if the volume is busy with another operation.
  operationFor(volume, order);
}

/** Returns the node, if it can convert a volume and take its pods back afterwards. */
async function requireCapableNode(client: ApiClient, name: string) {
  const node = await requireReadyNode(client, name);
  const problem = whyNodeTakesNoVolume(node);
  if (problem !== undefined) throw refusal(problem);
  return node;
}

async function requireTwoNodes(client: ApiClient, node: Node): Promise<void> {
  const problem = whyNodeHoldsNoCopy(node) ?? whyClusterCannotReplicate((await client.list(nodes)).items);
  if (problem !== undefined) throw refusal(`the claim cannot be replicated: ${problem}`);
}

/** If an earlier call has reached only some of the volumes, the others get the same ID. */
function operationIdFor(members: readonly LocalClaim[]): string {
  const [id = newOperationId()] = members.flatMap(({ volume }) => operationOf(volume)?.id ?? []);
  if (members.some(({ volume }) => outcomesOf(volume).some((outcome) => outcome.id === id)))
    throw apiError('Conflict', 'an earlier conversion of these claims is failing: wait, or balsactl volume cancel');
  return id;
}

/** `client` acts as the administrator. */
export async function requestConversion(
  client: ApiClient,
  caller: Identity,
  request: ConvertRequest,
  replicas?: OperationSpec['replicas'],
): Promise<ConvertResponse> {
  const { size, force, dryRun } = request;
  const namespace = request.namespace || 'default';
  const named = await allowedClaim(client, caller, namespace, request.claim);
  if (size !== '') requireSize(named, size, replicas);

  const all = (await client.list(pods)).items.filter(
    ({ status }) => !['Succeeded', 'Failed'].includes(status?.phase ?? ''),
  );
  const neighbours = all.filter(({ metadata }) => metadata.namespace === namespace);
  const together = [named];
  const partnersOf = replicas === undefined ? frozenWith : usedWith;
  for (const { metadata } of await partnersOf(client, named, neighbours))
    together.push(await allowedClaim(client, caller, namespace, metadata.name ?? ''));

  // The volumes are sorted, so that concurrent requests write to the same one first, and go on with its ID.
  const members = together.filter((member) => needsConversion(member, replicas));
  members.sort((a, b) => (a.local.volume < b.local.volume ? -1 : 1));
  if (members.length === 0) return { conversions: [], pods: [] };

  const conversion = { type: 'Convert', orderedBy: caller.name, ...(replicas && { replicas }) } as const;
  for (const member of members) requireConvertible(member, conversion);
  const node = await requireCapableNode(client, named.local.node);
  if (replicas === 2) await requireTwoNodes(client, node);
  const stopping = new Set(members.flatMap((member) => podsUsing(neighbours, nameOf(member).claim)));
  await requirePodsFollow(client, { moving: stopping, all, node, force });

  const group = members.map(({ local }) => local.volume);
  const order = { ...conversion, force, ...(group.length > 1 && { group }) } as const;
  const conversions: ConvertResponse['conversions'] = [];
  let id = operationIdFor(members);
  for (const member of members) {
    const chosen = member === named && size !== '' ? { size } : undefined;
    const operation = dryRun
      ? OperationReply.create({ ...nameOf(member), type: 'Convert' })
      : replyFor(nameOf(member), await requestOperation(client, member.local.volume, { ...order, ...chosen, id }));
    conversions.push({ operation, leastSize: chosen?.size ?? capacityOf(member) });
    id = operation.id;
  }
  return { conversions, pods: [...stopping].map(({ metadata }) => metadata.name ?? '') };
}

export async function setReplicas(client: ApiClient, caller: Identity, { conversion, replicas }: SetReplicasRequest) {
  if (conversion === undefined) throw refusal('name a claim');
  if (replicas !== 1 && replicas !== 2) throw refusal('a volume has 1 or 2 replicas');
  return requestConversion(client, caller, conversion, replicas);
}
