// The progress and the outcome of a backup, a restore or another operation on a claim's volume.
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { idOf, type OperationView, type Target } from '../../ctl/console/protocol.ts';
import { formatMemory } from '../format.ts';
import { useCall, useNow } from '../hooks.ts';
import { Failure, Mark, ObjectLink } from '../parts.tsx';

const pollIntervalMs = 500;

interface OperationProps {
  readonly namespace: string;
  readonly operation: OperationView;
}

const claimOf = ({ namespace, operation }: OperationProps): Target => ({
  kind: 'PersistentVolumeClaim',
  namespace,
  name: operation.claim,
});

const Subject = (props: OperationProps): JSX.Element => (
  <>
    {props.operation.type} of <ObjectLink id={idOf(claimOf(props))} short />
  </>
);

/** Polls the operation until it has finished or failed. */
export function Progress(props: OperationProps & { onFinished(outcome: OperationView): void }): JSX.Element {
  const request = { ...claimOf(props), id: props.operation.id };
  const { value = props.operation, error } = useCall('volumeOperation', request, useNow(pollIntervalMs));
  const { step, doneBytes, totalBytes } = value;
  useEffect(() => {
    if (step === '') props.onFinished(value);
  }, [step]);
  return (
    <>
      <div class="panel operation" role="status">
        <Mark health="progressing" />
        <p>
          <Subject {...props} />: {step}
          {doneBytes > 0 && `, ${formatMemory(doneBytes)}`}
        </p>
        <progress class="end" aria-label="Progress" {...(totalBytes > 0 && { value: doneBytes, max: totalBytes })} />
      </div>
      <Failure text={error && `The progress is not known: ${error}`} />
    </>
  );
}

export function Outcome(props: OperationProps & { madeLiveBackup: boolean }): JSX.Element {
  const { error, message } = props.operation;
  const details = [error, message].filter(Boolean).join('; ');
  return (
    <div class="panel operation" role={error ? 'alert' : 'status'}>
      <Mark health={error ? 'failing' : props.madeLiveBackup ? 'warning' : 'healthy'} />
      <p>
        <Subject {...props} /> {error ? 'failed' : 'finished'}
        {details && `: ${details}`}
      </p>
    </div>
  );
}
