import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Change, Target } from '../../ctl/console/protocol.ts';
import { useCall, useNow } from '../hooks.ts';
import { Check, Empty, Failure } from '../parts.tsx';

const lineClasses: Readonly<Record<string, string>> = { '+': 'added', '-': 'removed' };

const ChangeView = ({ change: { action, manager, time, revision, diff } }: { change: Change }): JSX.Element => (
  <details class="panel change" open={action !== 'Created'}>
    <summary>
      <b>{action}</b> {manager && `by ${manager}`}
      <span class="muted">
        {time && `${new Date(time).toLocaleString()} · `}revision {revision}
      </span>
    </summary>
    <pre>
      {diff.map((line, index) => (
        <div key={index} class={lineClasses[line[0] ?? '']}>
          {line}
        </div>
      ))}
    </pre>
  </details>
);

export function History({
  target,
  reveal,
  version,
}: {
  target: Target;
  reveal: boolean;
  version: string | undefined;
}): JSX.Element {
  const [withStatus, setWithStatus] = useState(false);
  const { value, error } = useCall('history', { ...target, reveal, withStatus }, `${useNow(10_000)} ${version}`);
  const changes = useMemo(
    () => value?.changes.map((change) => <ChangeView key={change.revision} change={change} />),
    [value],
  );
  return (
    <section class="stack" aria-label="History">
      <div class="toolbar">
        <Check label="Include changes of status" checked={withStatus} onChange={setWithStatus} />
        <span class="muted end">{value?.note}</span>
      </div>
      <Failure text={error} />
      {changes?.length === 0 && (
        <div class="panel">
          <Empty>No recorded changes.</Empty>
        </div>
      )}
      {changes}
    </section>
  );
}
