// The confirmations of a backup and of a restore.
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { BackupView, RestoreReview, StartedOperations, Target } from '../../ctl/console/protocol.ts';
import { formatAge, formatMemory } from '../format.ts';
import { type Loaded, useCall } from '../hooks.ts';
import { Confirm, TextField } from '../object/confirm.tsx';
import { Failure, Loading } from '../parts.tsx';
import { callServer } from '../server.ts';
import { isLive, liveWarning, originText, shortIdOf } from './backup-table.tsx';

interface StartProps {
  readonly target: Target;
  onStarted(started: StartedOperations): void;
  onClose(): void;
}

async function start(reply: Promise<StartedOperations>, { onStarted }: StartProps): Promise<{ done: string }> {
  onStarted(await reply);
  return { done: 'started' };
}

export const BackUpDialog = (props: StartProps): JSX.Element => (
  <Confirm {...props} verb="Back up" run={() => start(callServer('backUp', props.target), props)}>
    <p>
      Its pods are frozen for a moment, or evicted if a claim asks for <code>Stopped</code> backups. Their other claims
      are backed up too.
    </p>
  </Confirm>
);

function Consequences({ pods, unrestoredClaims }: Omit<RestoreReview, 'sameMoment'>): JSX.Element {
  return (
    <p>
      <b>All present files are replaced.</b> Undo cannot bring them back.{' '}
      {pods.length === 0 ? 'No pod uses the claim.' : `These pods restart: ${pods.join(', ')}.`}
      {unrestoredClaims.length > 0 && ` Their other claims keep their present files: ${unrestoredClaims.join(', ')}.`}
    </p>
  );
}

function DryRun({ value, error }: Loaded<RestoreReview>): JSX.Element {
  if (error !== undefined) return <Failure text={error} />;
  return value === undefined ? <Loading /> : <Consequences {...value} />;
}

const BackupFacts = ({ backup }: { backup: BackupView }): JSX.Element => (
  <>
    <p>
      Backup <code>{shortIdOf(backup)}</code> is {formatAge(backup.time)} old, and has {formatMemory(backup.usedBytes)}.{' '}
      {originText(backup)}
    </p>
    {isLive(backup) && (
      <p class="notice" role="note">
        {liveWarning}
      </p>
    )}
  </>
);

interface RestoreProps extends StartProps {
  readonly backup: BackupView;
  /** The claim's UID when the dialog opened, or undefined if the claim did not exist. */
  readonly uid: string | undefined;
}

function ClaimRestoreDialog({ backup, uid, ...props }: RestoreProps): JSX.Element {
  const { target } = props;
  const exists = uid !== undefined;
  const [inPlace, setInPlace] = useState(exists);
  const [typed, setTyped] = useState('');
  const [into, setInto] = useState(exists ? '' : target.name);
  const request = { ...target, backup: backup.id, uid: uid ?? '' };
  const review = useCall('reviewRestore', request);
  const isOfGroup = backup.groupSize > 1 || (review.value?.sameMoment.length ?? 0) > 0;
  const restore = (): Promise<StartedOperations> =>
    inPlace ? callServer('restoreInPlace', request) : callServer('restoreInto', { ...target, backup: backup.id, into });
  return (
    <Confirm
      {...props}
      verb="Restore"
      look={inPlace ? 'danger' : undefined}
      disabled={inPlace ? review.value === undefined || typed !== target.name : into === ''}
      run={() => start(restore(), props)}
    >
      <BackupFacts backup={backup} />
      {isOfGroup && (
        <p class="notice" role="note">
          This claim was backed up together with other claims. Restoring it alone can damage a database.
        </p>
      )}
      <fieldset aria-label="Destination">
        <label>
          <input
            type="radio"
            name="destination"
            checked={inPlace}
            disabled={!exists}
            onChange={() => setInPlace(true)}
          />
          In place
        </label>
        <label>
          <input type="radio" name="destination" checked={!inPlace} onChange={() => setInPlace(false)} />
          Into a new claim
        </label>
      </fieldset>
      {inPlace && <DryRun {...review} />}
      {inPlace && review.value !== undefined && (
        <TextField label="Type the name of the claim" value={typed} onInput={setTyped} />
      )}
      {!inPlace && <TextField label="Name of the new claim" value={into} onInput={setInto} />}
    </Confirm>
  );
}

function GroupRestoreDialog({ backup, onAlone, ...props }: RestoreProps & { onAlone(): void }): JSX.Element {
  const { target } = props;
  const [typed, setTyped] = useState('');
  const request = { ...target, backup: backup.id };
  const { value: review, error } = useCall('reviewGroupRestore', request);
  const uids = review?.members.map(({ uid }) => uid) ?? [];
  return (
    <Confirm
      {...props}
      verb="Restore"
      look="danger"
      disabled={review === undefined || typed !== target.name}
      run={() => start(callServer('restoreGroup', { ...request, uids }), props)}
    >
      <BackupFacts backup={backup} />
      <Failure text={error} />
      {review === undefined && error === undefined && <Loading />}
      {review !== undefined && (
        <>
          <p>These claims were backed up together, and are restored together:</p>
          <ul>
            {review.members.map((member) => (
              <li key={member.backup.id}>
                <b>{member.backup.claim}</b> from <code>{shortIdOf(member.backup)}</code>.{' '}
                {member.uid === '' ? 'The claim is deleted, and is created again.' : originText(member.backup)}
              </li>
            ))}
          </ul>
          {uids.some(Boolean) && <Consequences {...review} />}
          <TextField label={`Type ${target.name} to confirm`} value={typed} onInput={setTyped} />
        </>
      )}
      <p>
        <button type="button" onClick={onAlone}>
          Only this claim, or into a new one
        </button>
      </p>
    </Confirm>
  );
}

/** Offers the backup's whole group first, if it has one. */
export function RestoreDialog(props: RestoreProps): JSX.Element {
  const [isAlone, setAlone] = useState(props.backup.groupSize <= 1);
  return isAlone ? <ClaimRestoreDialog {...props} /> : <GroupRestoreDialog {...props} onAlone={() => setAlone(true)} />;
}
