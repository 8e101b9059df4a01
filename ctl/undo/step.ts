import { secretHider } from '../../daemon/apimachinery/hide-secrets.ts';
import type { VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { type FieldChange, fieldChanges } from '../history/field-changes.ts';
import { type ApiObject, groupKind, type Subject } from './api.ts';

/** One write of an undo. */
export interface Step {
  readonly subject: Subject;
  /** The state to restore, with the owner references that it had. */
  readonly old: ApiObject;
  /** What the plan was made against. Undefined: the object is created. */
  readonly present: ApiObject | undefined;
  /** What would be written now. */
  readonly wanted: ApiObject;
  /** It writes a volume's `claimRef`, which is otherwise left to the cluster. */
  readonly isReservation?: boolean;
  /** The claim that it creates is filled from this. */
  readonly backup?: VolumeBackup | undefined;
}

export interface Steps {
  readonly steps: readonly Step[];
  /** What does not come back, and what else follows. */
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
