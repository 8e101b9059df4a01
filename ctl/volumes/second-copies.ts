// `balsactl volume accept --node` and `volume remove --node`, for a copy of a volume on another node.

import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { acceptRequestFor, localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import {
  operationAnnotation,
  operationOf,
  outcomesOf,
  type VolumeOperation,
} from '../../daemon/volumes/operations/rules/operation.ts';
import { type OperationSpec, operationFor } from '../../daemon/volumes/operations/rules/operation-writes.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import type { VolumeRow } from './volume-rows.ts';
import { waitForNode } from './wait-for-node.ts';

/** Rejects if the volume has changed since it was read. */
export async function writeOperation(
  client: ControlClient,
  { metadata }: PersistentVolume,
  operation: VolumeOperation,
) {
  const annotations = { [operationAnnotation]: JSON.stringify(operation) };
  const change = { metadata: { resourceVersion: metadata.resourceVersion, annotations } };
  await apiOf(client).patch(resources.persistentvolumes, { name: metadata.name ?? '' }, change, { type: 'merge' });
}

async function carryOut(
  client: ControlClient,
  volume: PersistentVolume,
  copy: VolumeRow,
  order: Omit<OperationSpec, 'orderedBy'>,
  seconds: number,
): Promise<void> {
  const operation = operationFor(volume, { ...order, orderedBy: 'balsactl' });
  await writeOperation(client, volume, operation);
  await waitForNode(client, copy, seconds, order.type === 'Adopt' ? 'accepted' : 'removed', (now) => {
    const { error } = outcomesOf(now).find(({ id }) => id === operation.id) ?? {};
    if (error !== undefined) throw new Error(error);
    return operationOf(now)?.id !== operation.id;
  });
}

const placeOf = ({ volume, node, path }: VolumeRow) => ({ volume, node, path });

/** Makes the copy the volume. The directory that was the volume is kept. */
export function adoptCopy(client: ControlClient, volume: PersistentVolume, copy: VolumeRow, seconds: number) {
  const generation = Math.max(acceptRequestFor(volume), (copy.generation ?? 0) + 1);
  return carryOut(client, volume, copy, { type: 'Adopt', target: placeOf(copy), generation }, seconds);
}

export function discardCopy(client: ControlClient, volume: PersistentVolume, copy: VolumeRow, seconds: number) {
  const order = { type: 'Discard', source: placeOf(copy), target: localPathOf(volume)! } as const;
  return carryOut(client, volume, copy, order, seconds);
}
