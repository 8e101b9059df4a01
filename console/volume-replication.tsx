import { Fragment, type JSX } from 'preact';
import type { ReplicationView } from '../ctl/console/protocol.ts';
import { Badge, Panel } from './parts.tsx';

export const ReplicationBadge = ({ health, state }: ReplicationView): JSX.Element => (
  <Badge health={health}>{state}</Badge>
);

export function ReplicationPanel(replication: ReplicationView): JSX.Element {
  const { message, copies, verifiedAt, next } = replication;
  const facts = [
    ['State', message],
    ...copies.map((copy) => [`${copy.role} copy`, `${copy.node}: ${copy.message}`]),
    ['Last compared', verifiedAt ? new Date(verifiedAt).toLocaleString() : 'never'],
    ...(next ? [['Next', next]] : []),
  ];
  return (
    <Panel title="Replication" aside={<ReplicationBadge {...replication} />}>
      <dl class="facts">
        {facts.map(([label, text]) => (
          <Fragment key={`${label} ${text}`}>
            <dt>{label}</dt>
            <dd>{text}</dd>
          </Fragment>
        ))}
      </dl>
    </Panel>
  );
}
