import type { JSX } from 'preact';
import { formatAge } from '../format.ts';
import { useCall, useNow } from '../hooks.ts';
import { Failure, Mark, ObjectLink, Panel, usePages } from '../parts.tsx';

const refreshMs = 15_000;

export function Warnings(): JSX.Element | null {
  const { value, error } = useCall('warnings', {}, useNow(refreshMs));
  const { shown, pager } = usePages(value?.warnings ?? [], 5);
  if (shown.length === 0) return <Failure text={error} />;
  return (
    <Panel title="Recent warnings" aside={pager}>
      <ul class="rows">
        {shown.map(({ id, reason, message, time }) => (
          <li key={`${id} ${reason}`} class="problem">
            <Mark health="warning" />
            <p>
              <ObjectLink id={id} />{' '}
              <span class="muted">
                {reason} · {formatAge(time)} ago
              </span>
            </p>
            <div class="cause">
              <p class="next">{message}</p>
            </div>
          </li>
        ))}
      </ul>
    </Panel>
  );
}
