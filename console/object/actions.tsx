import type { ComponentChildren, JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Target } from '../../ctl/console/protocol.ts';
import { useCall } from '../hooks.ts';
import { Failure, Mark } from '../parts.tsx';
import { callServer } from '../server.ts';

interface DialogProps {
  readonly verb: string;
  readonly target: Target;
  /** With what was done, or without if the user cancelled. */
  onClose(done?: string): void;
}

interface ConfirmProps extends DialogProps {
  readonly disabled?: boolean;
  readonly children: ComponentChildren;
  run(form: FormData): Promise<{ done: string }>;
}

/** Asks before an action, and stays open with the error if that fails. */
function Confirm({ verb, target, disabled, children, run, onClose }: ConfirmProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [state, setState] = useState<{ busy?: boolean; error?: string }>({});
  useLayoutEffect(() => dialog.current!.showModal(), []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (state.busy) return;
    setState({ busy: true });
    run(new FormData(event.target as HTMLFormElement)).then(
      ({ done }) => {
        dialog.current?.close(done);
        onClose(done);
      },
      ({ message }: Error) => setState({ error: message }),
    );
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby="dialog-title"
      onClose={({ currentTarget }) => currentTarget.returnValue || onClose()}
    >
      <form onSubmit={submit}>
        <h2 id="dialog-title">
          {verb} {target.name}
        </h2>
        <p class="muted">
          {target.kind} in {target.namespace}
        </p>
        {children}
        <Failure text={state.error} />
        <footer>
          <button type="button" onClick={() => dialog.current!.close()}>
            Cancel
          </button>
          <button type="submit" class="primary" disabled={disabled} aria-disabled={state.busy}>
            {verb}
          </button>
        </footer>
      </form>
    </dialog>
  );
}

function Scale({ replicas, ...props }: DialogProps & { replicas: number | undefined }): JSX.Element {
  const [initial] = useState(replicas);
  return (
    <Confirm
      {...props}
      run={(form) => callServer('scale', { ...props.target, replicas: Number(form.get('replicas')) })}
    >
      <label class="field">
        Replicas
        <input
          name="replicas"
          type="number"
          min={0}
          required
          defaultValue={initial}
          onFocus={(event) => event.currentTarget.select()}
        />
      </label>
    </Confirm>
  );
}

const Restart = (props: DialogProps): JSX.Element => (
  <Confirm {...props} run={() => callServer('restart', props.target)}>
    <p>Every pod is replaced, as the update strategy of this {props.target.kind} says.</p>
  </Confirm>
);

function RollBack(props: DialogProps): JSX.Element {
  const { value, error } = useCall('revisions', props.target);
  const earlier = value?.revisions.find(({ current }) => !current);
  return (
    <Confirm
      {...props}
      disabled={earlier === undefined}
      run={(form) => callServer('rollback', { ...props.target, revision: Number(form.get('revision')) })}
    >
      <Failure text={error} />
      {value !== undefined && earlier === undefined && <p>There is no earlier revision.</p>}
      {earlier !== undefined && (
        <fieldset aria-label="Revision">
          {value?.revisions.map(({ number, images, cause, current }) => (
            <label key={number}>
              <input
                type="radio"
                name="revision"
                value={number}
                disabled={current}
                defaultChecked={number === earlier.number}
              />
              <b>Revision {number}</b> {current && <span class="chip">current</span>}
              <small class="muted">{[images, cause].filter(Boolean).join(' · ')}</small>
            </label>
          ))}
        </fieldset>
      )}
    </Confirm>
  );
}

const actions = [
  { verb: 'Scale', Dialog: Scale, kinds: ['Deployment', 'StatefulSet', 'ReplicaSet'] },
  { verb: 'Restart', Dialog: Restart, kinds: ['Deployment', 'StatefulSet', 'DaemonSet'] },
  { verb: 'Roll back', Dialog: RollBack, kinds: ['Deployment'] },
];

export function Actions({ target, replicas }: { target: Target; replicas: number | undefined }): JSX.Element {
  const [open, setOpen] = useState<(typeof actions)[number]>();
  const [done, setDone] = useState<string>();
  const onClose = (text?: string): void => {
    setOpen(undefined);
    setDone(text);
  };
  return (
    <>
      <span class="done" role="status">
        {done !== undefined && <Mark health="healthy" />}
        {done}
      </span>
      {actions
        .filter(({ kinds }) => kinds.includes(target.kind))
        .map((action) => (
          <button key={action.verb} type="button" aria-haspopup="dialog" onClick={() => setOpen(action)}>
            {action.verb}
          </button>
        ))}
      {open !== undefined && <open.Dialog verb={open.verb} target={target} replicas={replicas} onClose={onClose} />}
    </>
  );
}
