import { copyJson, equalJson } from '../../daemon/apimachinery/json-value.ts';
import type { PersistentVolume, Service } from '../../daemon/apimachinery/types/core-v1.ts';
import { selectedNode } from '../../daemon/apimachinery/volume-match.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { refusedAllocations } from './allocations.ts';
import { type ApiObject, groupKind, read, type UndoApi, write } from './api.ts';
import { refusalOf } from './caveats.ts';
import { changesTo, restored, valueAt } from './cluster-fields.ts';
import { isDefaultAccount } from './contents.ts';
import { withPresentOwners } from './owners.ts';
import type { Step } from './step.ts';

/** A write conflicts when the status changes between its read and itself. */
const maxAttempts = 10;

export interface Written {
  readonly stored: ApiObject;
  /** How it differs from the earlier state. */
  readonly notes: readonly string[];
  readonly lacksOwners: boolean;
}

async function send(
  api: UndoApi,
  { subject, present }: Step,
  wanted: ApiObject,
  isDryRun: boolean,
): Promise<Omit<Written, 'lacksOwners'>> {
  const sent = copyJson(wanted);
  const notes: string[] = [];
  for (;;) {
    try {
      const stored = await write(api, subject, sent, isDryRun);
      const altered = changesTo(subject, sent, stored)
        .map(({ path }) => path)
        .filter((path) => notes.length === 0 || !/(odePort|clusterIPs?)$/.test(path));
      if (altered.length > 0) notes.push(`the server's admission or schema changes ${altered.join(', ')}`);
      return { stored, notes };
    } catch (error) {
      if (groupKind(sent) !== 'Service' || !hasStatus(error, grpcStatus.invalidArgument)) throw error;
      const refused = await refusedAllocations(api, subject, sent as Service, present as Service | undefined);
      if (refused.length === 0) throw error;
      for (const { name, drop } of refused) {
        drop((sent as Service).spec);
        notes.push(`${name} is not available, so it gets another`);
      }
    }
  }
}

/** Whether the diff that was shown still holds. */
function isAsPlanned({ subject, present, old, isReservation }: Step, now: ApiObject | undefined): boolean {
  // A controller gives every new namespace this account.
  if (present === undefined) return now === undefined || isDefaultAccount(old);
  if (now === undefined || now.metadata.uid !== present.metadata.uid || now.metadata.deletionTimestamp !== undefined)
    return false;
  if (isReservation && !equalJson(valueAt(now, 'spec'), valueAt(present, 'spec'))) return false;
  return changesTo(subject, present, now).length === 0;
}

/** Writes one step. Throws if someone has changed the object since the plan; what the cluster sets may have changed. */
export async function writeStep(api: UndoApi, step: Step, isDryRun = false): Promise<Written> {
  const { subject, old, backup, lacksFiles } = step;
  if (lacksFiles !== undefined) throw new Error(lacksFiles);
  for (let attempt = 1; ; attempt++) {
    const now = await read(api, subject);
    if (!isAsPlanned(step, now)) throw new Error('it has changed since the diff was made, and is left as it is');
    const refusal = refusalOf(old, now);
    if (refusal !== undefined) throw new Error(refusal);
    const { object, missing } = await withPresentOwners(api, old, now);
    const wanted = step.isReservation
      ? { ...now!, spec: (old as PersistentVolume).spec }
      : restored(subject, object, now);
    // Only the node whose trash has the files can give them back.
    if (backup?.trashCause)
      wanted.metadata.annotations = { ...wanted.metadata.annotations, [selectedNode]: backup.node };
    try {
      return { ...(await send(api, step, wanted, isDryRun)), lacksOwners: missing.length > 0 };
    } catch (error) {
      if (!hasStatus(error, grpcStatus.aborted) || attempt === maxAttempts) throw error;
    }
  }
}
