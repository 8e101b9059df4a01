import { fieldChanges } from '../history/field-changes.ts';
import { type ApiObject, groupKind, type Subject, type UndoApi } from './api.ts';
import { caveatsOf } from './caveats.ts';
import { planClaim } from './claims.ts';
import { restored } from './cluster-fields.ts';
import type { EarlierState } from './earlier-state.ts';
import { ownerName, withPresentOwners } from './owners.ts';
import type { Steps } from './step.ts';

export interface Candidate {
  readonly subject: Subject;
  readonly earlier: EarlierState;
  readonly present: ApiObject | undefined;
}

/** Returns the steps that restore one object, with its own last; none if it is as it was. `coming` has the old UIDs of what the same undo creates. */
export async function planObject(
  api: UndoApi,
  { subject, earlier, present }: Candidate,
  coming: ReadonlySet<string | undefined> = new Set(),
): Promise<Steps> {
  const isDeletedClaim = present === undefined && groupKind(earlier.object) === 'PersistentVolumeClaim';
  const claim = isDeletedClaim
    ? await planClaim(api, earlier.object, earlier.deletion?.last ?? earlier.object)
    : undefined;
  const old = claim?.object ?? earlier.object;
  const { object, missing } = await withPresentOwners(api, old, present);
  const lost = missing.filter(({ uid }) => !coming.has(uid));
  const wanted = restored(subject, object, present);
  const isDone = present !== undefined && lost.length === missing.length && fieldChanges(present, wanted).length === 0;
  const notes = [
    ...(claim?.notes ?? []),
    ...caveatsOf(old, wanted, present),
    ...lost.map((owner) => `loses its owner ${ownerName(owner)}, which is deleted or not readable with your rights`),
  ];
  return {
    steps: isDone
      ? []
      : [
          ...(claim?.steps ?? []),
          { subject, old, present, wanted, backup: claim?.backup, lacksFiles: claim?.lacksFiles },
        ],
    notes: notes.map((note) => `${subject.name}: ${note}`),
  };
}
