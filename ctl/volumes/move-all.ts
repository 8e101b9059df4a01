// The volumes' part in `balsactl node drain`.

import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { enforcesSize, sizeOf } from '../../daemon/volumes/directories/rules/size.ts';
import { localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import type { ClaimName } from '../../daemon/volumes/entries/control-api/for-balsactl.ts';
import type { NodeVolume } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient, NodesClient, VolumesClient } from '../client/services.ts';
import { readUsages } from '../cluster/volume-usage.ts';
import { follow } from './follow.ts';
import { claimKey, type MovingVolume, type PlannedMove, planMoves } from './move-plan.ts';
import { listVolumes } from './volume-rows.ts';

export interface Clients {
  readonly control: ControlClient;
  readonly nodes: NodesClient;
  readonly volumes: VolumesClient;
}

export interface MoveAllFlags {
  readonly to?: string;
  readonly force?: boolean;
}

export const volumesOn = async (client: NodesClient, node: string): Promise<NodeVolume[]> =>
  (await client.listVolumes({ node })).volumes;

function order({ volumes }: Clients, names: readonly ClaimName[], node: string, flags: MoveAllFlags, dryRun = false) {
  const claims = names.map(({ namespace, claim }) => ({ namespace, claim }));
  return volumes.move({ claims, node, force: flags.force ?? false, dryRun });
}

/** Returns the claims that would move, or the refusal. */
const dryRun = (clients: Clients, claims: readonly ClaimName[], node: string, flags: MoveAllFlags) =>
  order(clients, claims, node, flags, true).then(
    ({ operations }) => operations,
    (error: unknown) => {
      if (!hasStatus(error, grpcStatus.invalidArgument, grpcStatus.aborted)) throw error;
      return errorMessage(error);
    },
  );

async function movingVolumes(control: ControlClient, found: readonly NodeVolume[]): Promise<MovingVolume[]> {
  const all = new Map((await listVolumes(control)).map((volume) => [volume.metadata.name, volume]));
  const movable = found.flatMap(({ volume: name, namespace, claim, canMove }) => {
    const volume = canMove ? all.get(name) : undefined;
    const local = volume && localPathOf(volume);
    return volume && local ? [{ namespace, claim, local, least: enforcesSize(volume) ? sizeOf(volume) : 0 }] : [];
  });
  const usages = await readUsages(
    control,
    movable.map(({ local }) => local),
  );
  return movable.map(({ least, ...one }) => ({ ...one, bytes: Math.max(least, usages.of(one.local).usedBytes ?? 0) }));
}

async function plan(clients: Clients, node: string, flags: MoveAllFlags): Promise<PlannedMove[]> {
  const { control, nodes } = clients;
  const nodeNamed = (name: string) => apiOf(control).get(resources.nodes, { name });
  const targets = flags.to ? [await nodeNamed(flags.to)] : await apiOf(control).items(resources.nodes);
  return planMoves({
    source: await nodeNamed(node),
    volumes: await movingVolumes(control, await volumesOn(nodes, node)),
    targets: targets.filter(({ metadata }) => metadata.name !== node),
    dryRun: (claim, target) => dryRun(clients, [claim], target, flags),
  });
}

/**
 * Moves one pod's volumes at a time, once all have a node. Returns their claims; rejects at the first failure. `onPlanned` is called
 * before anything changes.
 */
export async function moveAll(
  clients: Clients,
  node: string,
  flags: MoveAllFlags,
  onPlanned: () => Promise<unknown>,
): Promise<string[]> {
  const moved: string[] = [];
  const moves = await plan(clients, node, flags);
  await onPlanned();
  for (let move = moves.shift(); move !== undefined; move = moves.shift()) {
    // The pods that have moved may leave no place for the next, as by their anti-affinity.
    if (moved.length > 0 && typeof (await dryRun(clients, move.volumes, move.node, flags)) === 'string') {
      moves.splice(0, moves.length, ...(await plan(clients, node, flags)));
      move = moves.shift() ?? move;
    }
    for (const operation of (await order(clients, move.volumes, move.node, flags)).operations) {
      const { error, message } = await follow(clients.volumes, operation);
      const [key, remark] = [claimKey(operation), message && `; ${message}`];
      if (error !== '') throw new Error(`${key} was not moved: ${error}${remark}. Repeat the command to go on`);
      process.stderr.write(`${key} moved to ${move.node}${remark}\n`);
      moved.push(key);
    }
  }
  return moved;
}
