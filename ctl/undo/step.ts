import { secretHider } from '../../daemon/apimachinery/hide-secrets.ts';
import type { VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { type FieldChange, fieldChanges } from '../history/field-changes.ts';
import { type ApiObject, groupKind, type Subject } from './api.ts';

/** One write of an undo. */
export interface Step {
  readonly subject: Subject;
  /** The state to restore, with the owner references that it had. */
  readonly old: ApiObject;
  /** The object as it was when the plan was made. Undefined: the object is created. */
  readonly present: ApiObject | undefined;
  /** The object that would be written now. */
  readonly wanted: ApiObject;
  /** True if the step writes a volume's `claimRef`, which is otherwise left to the cluster. */
  readonly isReservation?: boolean;
  /** The claim that it creates is filled from this. */
  readonly backup?: VolumeBackup | undefined;
  /** True if the step writes no object, but gives the claim that exists the files of `backup`. */
  readonly isRefill?: boolean;
  /** Why the claim's files cannot come back. The step then fails, so that no application begins on an empty volume. */
  readonly lacksFiles?: string | undefined;
}

export interface Steps {
  readonly steps: readonly Step[];
  /** Notes on what is not restored, and on side effects. */
  readonly notes: readonly string[];
}

export interface PlannedChange {
  /** Such as `deployment.apps/web`. */
  readonly object: string;
  readonly action: 'create' | 'update';
  /** A Secret's values are hidden. */
  readonly diff: readonly FieldChange[];
}

export function changeOf({ subject, present, wanted }: Step): PlannedChange {
  const hide = secretHider(() => 'the earlier value');
  const [before = {}, after] = [present, wanted].map((object) =>
    groupKind(wanted) === 'Secret' ? hide({ revision: 0, object }).object : object,
  );
  return {
    object: subject.name,
    action: present === undefined ? 'create' : 'update',
    diff: fieldChanges(before, after),
  };
}
