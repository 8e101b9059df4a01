import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { BackupView, OperationView, StartedOperations, Target } from '../../ctl/console/protocol.ts';
import { useCall } from '../hooks.ts';
import { Empty, Failure, Loading, Panel, usePages } from '../parts.tsx';
import { BackupTable, isLive } from './backup-table.tsx';
import { BackUpDialog, RestoreDialog } from './dialogs.tsx';
import { Outcome, Progress } from './operation.tsx';

const pageSize = 20;

/** The claims of one pod are backed up under the same operation ID, so the key includes the claim's name. */
const keyOf = ({ claim, id }: OperationView): string => `${claim}/${id}`;

function merged(known: readonly OperationView[], added: readonly OperationView[]): OperationView[] {
  return [...known, ...added.filter((one) => !known.some((other) => keyOf(other) === keyOf(one)))];
}

/** The Backups tab on the page of a PersistentVolumeClaim. `uid` is undefined if the claim does not exist. */
export function Backups({ target, uid }: { target: Target; uid: string | undefined }): JSX.Element {
  const [operations, setOperations] = useState<readonly OperationView[]>([]);
  const [note, setNote] = useState<string>();
  const [finishedCount, setFinishedCount] = useState(0);
  const [isBackingUp, setBackingUp] = useState(false);
  const [restoring, setRestoring] = useState<{ backup: BackupView; uid: string | undefined }>();
  // Listing backups runs restic on the server, so the list is not polled.
  const { value, error } = useCall('backups', target, `${uid} ${finishedCount}`);
  const { backups = [], inFlight } = value ?? {};
  const { shown, pager } = usePages(backups, pageSize);
  useEffect(() => {
    if (inFlight !== undefined) setOperations((known) => merged(known, [inFlight]));
  }, [inFlight]);

  const onStarted = (started: StartedOperations): void => {
    setNote(started.note);
    setOperations((known) =>
      merged(
        known.filter(({ step }) => step !== ''),
        started.operations,
      ),
    );
  };
  const onFinished = (outcome: OperationView): void => {
    setOperations((known) => known.map((one) => (keyOf(one) === keyOf(outcome) ? outcome : one)));
    setFinishedCount((count) => count + 1);
  };

  if (value?.hasRepository === false)
    return (
      <p class="notice" role="note">
        No backup repository is set, so this claim is not backed up. An administrator can set one with{' '}
        <code>balsactl config set backup-config=&lt;file&gt;</code>.
      </p>
    );
  const buttons = (
    <span class="toolbar">
      {pager}
      <button type="button" aria-haspopup="dialog" disabled={uid === undefined} onClick={() => setBackingUp(true)}>
        Back up now
      </button>
    </span>
  );
  return (
    <>
      <Failure text={error} />
      {value?.warnings?.map((warning) => (
        <Failure key={warning} text={warning} />
      ))}
      {note !== undefined && (
        <p class="notice" role="note">
          {note}
        </p>
      )}
      {operations.map((operation) =>
        operation.step === '' ? (
          <Outcome
            key={keyOf(operation)}
            namespace={target.namespace}
            operation={operation}
            madeLiveBackup={backups.some((backup) => backup.operation === operation.id && isLive(backup))}
          />
        ) : (
          <Progress key={keyOf(operation)} namespace={target.namespace} operation={operation} onFinished={onFinished} />
        ),
      )}
      {error === undefined && (
        <Panel title="Backups" aside={buttons}>
          {backups.length === 0 ? (
            value === undefined ? (
              <Loading />
            ) : (
              <Empty>This claim has no backups.</Empty>
            )
          ) : (
            <BackupTable backups={shown} onRestore={(backup) => setRestoring({ backup, uid })} />
          )}
        </Panel>
      )}
      {isBackingUp && <BackUpDialog target={target} onStarted={onStarted} onClose={() => setBackingUp(false)} />}
      {restoring !== undefined && (
        <RestoreDialog {...restoring} target={target} onStarted={onStarted} onClose={() => setRestoring(undefined)} />
      )}
    </>
  );
}
