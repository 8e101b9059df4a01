import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { scheduleUser } from './backups.ts';
import type { Requester } from './queues.ts';

/** Every restic that runs for a volume's operation counts against the namespace of the volume's claim. */
export function requesterOf(
  { volume, operation }: { readonly volume: PersistentVolume; readonly operation: { readonly orderedBy: string } },
  onQueued: (waitingFor: string) => void = () => {},
): Requester {
  const namespace = volume.spec.claimRef?.namespace ?? '';
  return { namespace, isScheduled: operation.orderedBy === scheduleUser, onQueued };
}
