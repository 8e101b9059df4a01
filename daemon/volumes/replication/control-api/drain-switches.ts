import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { nextNodeOf } from '../rules/placement.ts';
import { replicationOf } from '../rules/record.ts';

const intervalMs = 500;
/** The leader requests a switch when the pods stop, but the drain may just have moved the lead. */
const looksForRequest = 10;
const switchTimeoutMs = 30_000;

function canSwitchFrom(node: string, volume: PersistentVolume): boolean {
  const current = replicationOf(volume)?.copies.filter(({ state }) => state === 'Current');
  return current?.length === 2 && localPathOf(volume)?.node === node;
}

/**
 * Waits until a drained node's replicated volumes have switched to their other copies, because its machine may be
 * turned off next. Returns a warning for each that has not.
 */
export async function waitForSwitches(client: ApiClient, node: string, timeoutMs: number): Promise<string[]> {
  let looks = 0;
  const look = async (): Promise<PersistentVolume[]> => {
    looks++;
    return (await client.list(persistentvolumes, { skipUnreadable: true })).items.filter((volume) =>
      canSwitchFrom(node, volume),
    );
  };
  const isAwaited = (volume: PersistentVolume): boolean => looks < looksForRequest || nextNodeOf(volume) !== undefined;
  const left = await pollUntil(look, {
    intervalMs,
    timeoutMs: Math.min(timeoutMs, switchTimeoutMs),
    isDone: (volumes) => !volumes.some(isAwaited),
  });

  return left.flatMap(({ spec: { claimRef }, status }) => {
    if (claimRef === undefined || status?.phase !== 'Bound') return [];
    const claim = `${claimRef.namespace}/${claimRef.name}`;
    return `the replicated volume of claim ${claim} has not switched to its other copy, so its pods wait for ${node}`;
  });
}
