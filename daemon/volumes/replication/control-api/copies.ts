// A user's decisions about the copies of a replicated volume: to go on with one that is not current, or to delete a kept one.

import { randomBytes } from 'node:crypto';
import type { CopyRequest, CopyResponse } from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import { isNodeReady } from '../../../apimachinery/conditions.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { isMissing, localPathOf, orphansOf } from '../../directories/rules/volume.ts';
import { localClaim, requireAllowed } from '../../operations/control-api/claims.ts';
import { asFileBacked } from '../../operations/rules/conversion.ts';
import { describeOperation, operationOf } from '../../operations/rules/operation.ts';
import { changeVolume, finished } from '../../operations/rules/operation-writes.ts';
import { hasPeer } from '../rules/device-state.ts';
import { doCopiesDiffer } from '../rules/differences.ts';
import {
  type Copy,
  type CopyLocation,
  copyOn,
  type FormerCopy,
  isReplicated,
  type Replication,
  replicationOf,
  withReplication,
} from '../rules/record.ts';
import { reportOf, whyNodeHoldsNoCopy } from '../rules/report.ts';
import { isDisputed, withChosenCopy } from '../rules/transitions.ts';

interface Situation {
  readonly request: CopyRequest;
  readonly volume: PersistentVolume;
  readonly record: Replication;
  readonly nodes: ReadonlyMap<string, Node>;
}

interface Decision {
  readonly copy: CopyLocation;
  readonly changed: PersistentVolume;
  readonly losses: string[];
}

const refusal = (text: string): Error => apiError('BadRequest', text);

const stateOf = (copy: Copy | CopyLocation): string => ('state' in copy ? copy.state : 'not in use');

function namedCopy<T extends Copy | FormerCopy>({ request }: Situation, copies: readonly T[], what: string): T {
  const { node, copyId } = request;
  const found = copies.filter((copy) => copy.node === node && (copyId === '' || copy.id === copyId));
  const [first, second] = found;
  if (first === undefined)
    throw refusal(`the volume has no ${what}${copyId && ` ${copyId}`} on node ${node}: see balsactl volume list`);
  if (second === undefined) return first;

  const choices = found.map((copy) => `${copy.id} (${stateOf(copy)})`).join(', ');
  throw refusal(`node ${node} has several copies of the volume. Choose one with --copy: ${choices}`);
}

/** Returns a copy with which the volume works, or will work without a user's help. */
function workingCopyOf({ volume, record, nodes }: Situation): Copy | undefined {
  if (isDisputed(record)) return undefined;
  return record.copies.find((copy) => {
    const { device, decisionsOnDisk } = reportOf(volume, copy);
    const hasDisk = decisionsOnDisk !== undefined && device !== undefined && device.disk !== 'Diskless';
    return copy.state === 'Current' && isNodeReady(nodes.get(copy.node)) && hasDisk;
  });
}

function requireNeed(situation: Situation): void {
  const { volume, record, nodes } = situation;
  if (doCopiesDiffer(volume, record)) return;
  const working = workingCopyOf(situation);
  // The leader requests no failover while a pod could not follow, or while the lost node has an operation to undo.
  const isStranded = !isNodeReady(nodes.get(localPathOf(volume)?.node ?? '')) && record.request === undefined;
  if (isStranded && working?.node === situation.request.node) return;
  if (working !== undefined)
    throw refusal(`the copy on node ${working.node} is current, and the volume goes on with it: nothing was changed`);

  const haveMet = record.copies.every((copy) => {
    const { device } = reportOf(volume, copy);
    return isNodeReady(nodes.get(copy.node)) && device !== undefined && hasPeer(device) && device.disk !== 'Diskless';
  });
  if (haveMet && !isDisputed(record))
    throw refusal('the two copies are connected, and find out by themselves which is newer: nothing was changed');
}

/** Returns the count of decisions on the copy's disk. */
function requireUsable({ volume, nodes }: Situation, copy: CopyLocation): number {
  const subject = `the copy on node ${copy.node}`;
  if (!isNodeReady(nodes.get(copy.node))) throw refusal(`${subject} cannot be used, because that node is not Ready`);

  const { device, decisionsOnDisk, isInconsistent, problem = 'its node does not report it' } = reportOf(volume, copy);
  const wayOut = 'Use another copy, or restore a backup';
  if (device?.disk === 'Inconsistent' || isInconsistent)
    throw refusal(`${subject} was only partly synced, so it is no usable file system. ${wayOut}`);
  const isExamined = device === undefined ? isInconsistent === false : device.disk !== 'Diskless';
  if (decisionsOnDisk === undefined || !isExamined)
    throw refusal(
      `${subject} cannot be read: ${problem}. ${wayOut}. If the cluster was restored to before the volume got its present files, add --unlisted`,
    );
  return decisionsOnDisk;
}

function lossesOfUsing(situation: Situation, chosen: Copy | CopyLocation): string[] {
  const { volume, record, nodes } = situation;
  const others = record.copies.filter(({ id }) => id !== chosen.id);
  const subject = `the copy on node ${chosen.node}`;
  const losses = [
    stateOf(chosen) === 'Current' && doCopiesDiffer(volume, record)
      ? `where the copies differ, the volume gets the blocks of ${subject}, which may be the damaged ones`
      : `the volume loses every write that ${subject} (${stateOf(chosen)}) has missed, acknowledged commits included`,
    ...others.map(({ node, state }) => `the copy on node ${node} (${state}) is kept on its disk, but no longer used`),
  ];
  if (copyOn(record, record.primary)?.id === chosen.id) return losses;

  const stopped = isNodeReady(nodes.get(record.primary))
    ? `the volume's pods on node ${record.primary} are killed`
    : `if node ${record.primary} is only cut off, its pods may still acknowledge writes, which are lost too: power it off first`;
  return [...losses, stopped];
}

/**
 * A restore, move or conversion gives a volume new copies, which a store that is restored to an earlier time does not
 * know. The node makes whatever it has at the volume's path the first copy, or reports the volume as missing.
 */
function decideToUseUnlisted(situation: Situation): Decision {
  const { request, volume, record, nodes } = situation;
  if (record.copies.length > 0) requireNeed(situation);
  else if (!isMissing(volume) && !isReplicated(volume)) throw refusal('the volume is not missing: nothing was changed');

  const node = nodes.get(request.node);
  if (node === undefined || !isNodeReady(node)) throw refusal(`node ${request.node} is not Ready`);
  const problem = whyNodeHoldsNoCopy(node);
  if (problem !== undefined) throw refusal(problem);
  const listed = copyOn(record, request.node);
  if (listed !== undefined && reportOf(volume, listed).decisionsOnDisk !== undefined)
    throw refusal(`node ${request.node} has the copy that the volume lists: leave out --unlisted`);

  const directories = [localPathOf(volume), ...orphansOf(node)];
  const place = listed ?? directories.find((one) => one?.node === request.node && one.volume === keyOf(volume));
  if (place === undefined)
    throw refusal(`node ${request.node} reports no files of the volume: see balsactl volume list`);

  const copy = { id: randomBytes(4).toString('hex'), node: place.node, path: place.path };
  const seed: Copy = { ...copy, state: 'Seed', decisions: 0, takesUnlisted: true };
  const seeded = { ...withChosenCopy(record, copy, 0), copies: [seed] };
  const changed = withReplication(asFileBacked(volume, volume.spec.capacity?.['storage'] ?? '0'), seeded);
  return { copy, changed, losses: lossesOfUsing(situation, copy) };
}

function decideToUse(situation: Situation): Decision {
  const { volume, record } = situation;
  const operation = operationOf(volume);
  if (operation !== undefined && operation.type !== 'Backup' && operation.step !== 'Undo')
    throw apiError('Conflict', `the volume ${describeOperation(operation)}: wait, or balsactl volume cancel`);

  if (situation.request.unlisted) return decideToUseUnlisted(situation);

  const kept = record.formerCopies?.filter(({ fate }) => fate === 'Keep') ?? [];
  const copy = namedCopy(situation, [...record.copies, ...kept], 'copy');
  if (record.copies.length === 0)
    throw refusal(
      "the volume's present files would not be kept, because it is not replicated: convert it with --replicas 2 first",
    );
  // A kept copy can always be taken, so that a wrong choice can be taken back.
  if ('state' in copy) requireNeed(situation);

  const decisions = requireUsable(situation, copy);
  // An operation on the node that is given up would wait for that node, and keep the volume there.
  const isAbandoned = operation?.step === 'Undo' && operation.target.node !== copy.node;
  const idle = isAbandoned ? finished(volume, operation, 'files may be left behind') : volume;
  return {
    copy,
    changed: withReplication(idle, withChosenCopy(record, copy, decisions)),
    losses: lossesOfUsing(situation, copy),
  };
}

function decideToDiscard(situation: Situation): Decision {
  const { volume, record, nodes } = situation;
  const { formerCopies = [] } = record;
  const copy = namedCopy(situation, formerCopies, 'kept copy');
  if (!nodes.has(copy.node)) {
    const losses = [`node ${copy.node} is not in the cluster, so its copy is only forgotten, and stays on its disk`];
    const others = formerCopies.filter((other) => other !== copy);
    return { copy, changed: withReplication(volume, { ...record, formerCopies: others }), losses };
  }

  const hasFiles =
    record.copies.length === 0
      ? !isMissing(volume) && isNodeReady(nodes.get(localPathOf(volume)?.node ?? ''))
      : workingCopyOf(situation) !== undefined;
  if (!hasFiles)
    throw refusal('the copy is kept, because the volume has no working copy now: see balsactl volume list');

  const ordered = formerCopies.map((other): FormerCopy => (other === copy ? { ...copy, fate: 'Delete' } : other));
  const losses = [`this deletes the kept copy on node ${copy.node}, with any writes that the volume lacks`];
  return { copy, changed: withReplication(volume, { ...record, formerCopies: ordered }), losses };
}

/** The decision is made again on the version that is written, and only written if it loses what the user was shown. */
const carryOut =
  (decide: (situation: Situation) => Decision) =>
  async (client: ApiClient, caller: Identity, request: CopyRequest): Promise<CopyResponse> => {
    const { claim, local } = await localClaim(client, caller, 'update', request);
    await requireAllowed(client, caller, { verb: 'update', resource: 'persistentvolumes', name: local.volume });
    const nodesByName = new Map((await client.list(nodes)).items.map((node) => [keyOf(node), node]));

    let response: CopyResponse | undefined;
    await changeVolume(client, local.volume, (volume) => {
      const record = replicationOf(volume) ?? (request.unlisted ? { copies: [], primary: local.node } : undefined);
      if (record === undefined)
        throw refusal(
          `the claim ${keyOf(claim)} ${isReplicated(volume) ? 'has a damaged record of its copies: see use-copy --unlisted' : 'is not replicated'}`,
        );
      const decision = decide({ request, volume, record, nodes: nodesByName });
      response = { copyId: decision.copy.id, losses: decision.losses };
      if (request.dryRun) return undefined;

      if (request.acceptedLosses.join() !== decision.losses.join())
        throw apiError('Conflict', 'the copies have changed meanwhile, so nothing was done: repeat the command');
      return decision.changed;
    });
    return response!;
  };

/** `client` acts as the administrator. */
export const useCopy = carryOut(decideToUse);
export const discardCopy = carryOut(decideToDiscard);
