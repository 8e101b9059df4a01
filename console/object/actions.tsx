import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { ObjectView, Target } from '../../ctl/console/protocol.ts';
import { useCall } from '../hooks.ts';
import { Failure, Loading } from '../parts.tsx';
import { callServer } from '../server.ts';
import { Confirm, type DialogProps, TextField } from './confirm.tsx';
import { Losses } from './losses.tsx';
import { Undo } from './review.tsx';

interface ActionProps extends DialogProps {
  /** The object as it was when the dialog opened. */
  readonly object: ObjectView | undefined;
}

function Scale({ object, ...props }: ActionProps): JSX.Element {
  const [replicas, setReplicas] = useState(Number.NaN);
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
          defaultValue={object?.replicas}
          onFocus={(event) => event.currentTarget.select()}
          onInput={(event) => setReplicas(event.currentTarget.valueAsNumber)}
        />
      </label>
      {Number.isInteger(replicas) && replicas >= 0 && <Losses {...props.target} action="scale" replicas={replicas} />}
    </Confirm>
  );
}

const Restart = (props: DialogProps): JSX.Element => (
  <Confirm {...props} run={() => callServer('restart', props.target)}>
    <p>Every pod is replaced, as the update strategy of this {props.target.kind} says.</p>
    <Losses {...props.target} action="rollout" />
  </Confirm>
);

const Cordon = (props: DialogProps): JSX.Element => (
  <Confirm {...props} run={() => callServer('cordon', props.target)}>
    <p>No new pods are scheduled to this node. Its pods keep running.</p>
  </Confirm>
);

const Uncordon = (props: DialogProps): JSX.Element => (
  <Confirm {...props} run={() => callServer('uncordon', props.target)}>
    <p>New pods can be scheduled to this node again.</p>
  </Confirm>
);

function Drain(props: DialogProps): JSX.Element {
  const [typed, setTyped] = useState('');
  return (
    <Confirm
      {...props}
      look="danger"
      disabled={typed !== props.target.name}
      run={() => callServer('drain', props.target)}
    >
      <p>
        This cordons the node and evicts its pods, except static pods and those of DaemonSets. It respects
        PodDisruptionBudgets, and gives up after two minutes.
      </p>
      <p>
        Pods without a controller do not come back, and emptyDir volumes are lost. A pod with a local volume waits until
        you uncordon the node.
      </p>
      <Losses {...props.target} action="drain" />
      <TextField label="Type its name" value={typed} onInput={setTyped} />
    </Confirm>
  );
}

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
      {value === undefined && error === undefined && <Loading />}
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
      <Losses {...props.target} action="rollout" />
    </Confirm>
  );
}

/** For each kind, the things that are deleted along with such an object. The user confirms by typing the object's name. */
const graveDeletions: ReadonlyMap<string, string> = new Map([
  ['Namespace', 'Everything in it is deleted too. Undo cannot bring back the data of its volumes.'],
  ['CustomResourceDefinition', 'Every object of its kind is deleted too, in all namespaces.'],
  ['PersistentVolumeClaim', 'Unless its volume is retained, the data is deleted too. Undo cannot bring that back.'],
  ['PersistentVolume', 'Unless it is retained, its data is deleted too. Undo cannot bring that back.'],
  ['Node', 'Its pods are deleted too, without a drain.'],
]);

function Delete({ object, ...props }: ActionProps): JSX.Element {
  const { target } = props;
  const [typed, setTyped] = useState('');
  const warning = graveDeletions.get(target.kind);
  return (
    <Confirm
      {...props}
      look="danger"
      disabled={warning !== undefined && typed !== target.name}
      run={() => callServer('delete', { ...target, uid: object?.uid ?? '' })}
    >
      <p>{warning ?? 'Objects that it owns are deleted too. If a controller owns it, that may create another.'}</p>
      <Losses {...target} action="delete" />
      {warning !== undefined && <TextField label="Type its name" value={typed} onInput={setTyped} />}
    </Confirm>
  );
}

interface Action {
  readonly verb: string;
  readonly Dialog: (props: ActionProps) => JSX.Element;
  /** The kinds that the action applies to. If absent, it applies to all. */
  readonly kinds?: readonly string[];
  readonly alsoIfDeleted?: boolean;
  readonly when?: (object: ObjectView) => boolean;
}

const actions: readonly Action[] = [
  { verb: 'Scale', Dialog: Scale, kinds: ['Deployment', 'StatefulSet', 'ReplicaSet'] },
  { verb: 'Restart', Dialog: Restart, kinds: ['Deployment', 'StatefulSet', 'DaemonSet'] },
  { verb: 'Roll back', Dialog: RollBack, kinds: ['Deployment'] },
  { verb: 'Cordon', Dialog: Cordon, kinds: ['Node'], when: ({ cordoned }) => !cordoned },
  { verb: 'Uncordon', Dialog: Uncordon, kinds: ['Node'], when: ({ cordoned }) => cordoned === true },
  { verb: 'Drain', Dialog: Drain, kinds: ['Node'] },
  { verb: 'Undo', Dialog: Undo, alsoIfDeleted: true },
  { verb: 'Delete', Dialog: Delete },
];

export function Actions({
  target,
  object,
  onDone,
}: {
  target: Target;
  object: ObjectView | undefined;
  onDone(done?: string): void;
}): JSX.Element {
  const [open, setOpen] = useState<Action & Pick<ActionProps, 'object'>>();
  const onClose = (done?: string): void => {
    setOpen(undefined);
    onDone(done);
  };
  return (
    <>
      {actions
        .filter(
          ({ kinds, alsoIfDeleted, when }) =>
            (kinds?.includes(target.kind) ?? true) && (object === undefined ? alsoIfDeleted : (when?.(object) ?? true)),
        )
        .map((action) => (
          <button key={action.verb} type="button" aria-haspopup="dialog" onClick={() => setOpen({ ...action, object })}>
            {action.verb}
          </button>
        ))}
      {open !== undefined && <open.Dialog verb={open.verb} target={target} object={open.object} onClose={onClose} />}
    </>
  );
}
