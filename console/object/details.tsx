import type { JSX } from 'preact';
import type { Target } from '../../ctl/console/protocol.ts';
import { formatAge } from '../format.ts';
import { useCall, useNow } from '../hooks.ts';
import { Badge, Empty, Failure, ObjectLink, Panel } from '../parts.tsx';
import { Table } from '../table.tsx';

const refreshMs = 10_000;
/** Every node is asked for these. */
const keptLogsRefreshMs = 60_000;

export const podOwners = ['CronJob', 'Job', 'Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet'];

export function Runs({ target }: { target: Target }): JSX.Element {
  const { value, error } = useCall('runs', target, useNow(refreshMs));
  return (
    <Panel title="Runs">
      <Failure text={error} />
      {value?.runs.length === 0 && <Empty>It has no Job.</Empty>}
      {value !== undefined && value.runs.length > 0 && (
        <Table headings={['Job', 'Status', 'Started']}>
          {value.runs.map(({ id, health, state, created }) => (
            <tr key={id}>
              <td>
                <ObjectLink id={id} short />
              </td>
              <td>
                <Badge health={health}>{state}</Badge>
              </td>
              <td>{formatAge(created)} ago</td>
            </tr>
          ))}
        </Table>
      )}
    </Panel>
  );
}

export function Certificates({ target }: { target: Target }): JSX.Element | null {
  const { value, error } = useCall('certificates', target, useNow(refreshMs));
  if (!value?.rows.length) return <Failure text={error} />;
  return (
    <Panel title="Certificates">
      <Table headings={['Hosts', 'Secret', 'Certificate']}>
        {value.rows.map((cells, row) => (
          <tr key={row}>
            {cells.map((cell, column) => (
              <td key={column} class="wraps">
                {cell}
              </td>
            ))}
          </tr>
        ))}
      </Table>
    </Panel>
  );
}

export function KeptLogs({ target }: { target: Target }): JSX.Element | null {
  const { value, error } = useCall('keptLogs', target, useNow(keptLogsRefreshMs));
  if (!value?.logs.length) return <Failure text={error} />;
  return (
    <Panel title="Logs of failed pods that are gone">
      <ul class="rows">
        {value.logs.map(({ heading, lines }) => (
          <li key={heading} class="cause">
            <p>The {heading}</p>
            <pre class="evidence kept-log">{lines.join('\n') || 'It logged nothing.'}</pre>
          </li>
        ))}
      </ul>
    </Panel>
  );
}
