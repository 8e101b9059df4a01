import { Fragment, type JSX } from 'preact';
import { idOf, type ObjectView, type Pairs, type Target } from '../../ctl/console/protocol.ts';
import { CauseView } from '../causes.tsx';
import type { Cluster, Item } from '../cluster.ts';
import { formatAge } from '../format.ts';
import { useCall, useNow } from '../hooks.ts';
import { NodePlots } from '../overview/nodes.tsx';
import { Badge, Failure, Mark, ObjectLink, Panel, usePages } from '../parts.tsx';
import { Table } from './table.tsx';

const maxRelated = 30;
const maxValueLength = 300;

function Why({ target, version }: { target: Target; version: string }): JSX.Element | null {
  // A cause can lie in another object, or in the passing of time.
  const { value, error } = useCall('why', target, `${useNow(10_000)} ${version}`);
  if (value === undefined) return <Failure text={error} />;
  if (value.causes.length === 0 && value.notChecked.length === 0) return null;
  return (
    <Panel title="Why" aside={<span class="muted">{value.state}</span>}>
      <ul class="rows">
        {value.causes.map((cause) => (
          <li key={`${cause.culprit} ${cause.summary}`} class="problem">
            <Mark health={cause.health} />
            <CauseView cause={cause} subject={value.id} />
          </li>
        ))}
      </ul>
      {value.notChecked.length > 0 && <footer class="muted">Not checked: {value.notChecked.join('; ')}</footer>}
    </Panel>
  );
}

function Pods({ pods }: { pods: readonly Item[] }): JSX.Element {
  const { shown, pager } = usePages(pods, 20);
  return (
    <Panel title="Pods" aside={pager}>
      <Table headings={['Name', 'Status', 'Containers', 'Node']}>
        {shown.map(({ id, health, status, detail, node }) => (
          <tr key={id}>
            <td>
              <ObjectLink id={id} short />
            </td>
            <td>
              <Badge health={health}>{status}</Badge>
            </td>
            <td>{detail}</td>
            <td>{node && <ObjectLink id={idOf({ kind: 'Node', namespace: '', name: node })} short />}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  );
}

const Containers = ({ object }: { object: ObjectView }): JSX.Element => (
  <Panel title="Containers">
    <Table headings={['Name', 'State', 'Restarts', 'Image']}>
      {object.containers.map(({ name, init, health, state, restarts, image }) => (
        <tr key={name}>
          <td>
            <b>{name}</b> {init && <span class="chip">init</span>}
          </td>
          <td>
            <Badge health={health}>{state}</Badge>
          </td>
          <td>{restarts}</td>
          <td class="wraps">
            <code>{image}</code>
          </td>
        </tr>
      ))}
    </Table>
  </Panel>
);

function PairPanel({
  title,
  pairs,
  className,
}: {
  title: string;
  pairs: Pairs;
  className: string;
}): JSX.Element | null {
  if (pairs.length === 0) return null;
  return (
    <Panel title={title}>
      <dl class={className}>
        {pairs.map(([name, value]) => (
          <Fragment key={name}>
            <dt>{name}</dt>
            <dd>{value.length > maxValueLength ? `${value.slice(0, maxValueLength)}…` : value}</dd>
          </Fragment>
        ))}
      </dl>
    </Panel>
  );
}

interface SummaryProps {
  readonly cluster: Cluster;
  readonly target: Target;
  readonly object: ObjectView;
  readonly pods: readonly Item[];
}

export function Summary({ cluster, target, object, pods }: SummaryProps): JSX.Element {
  const id = idOf(target);
  const item = cluster.items.get(id);
  const sources = [...cluster.items.values()]
    .filter(({ targets }) => targets?.includes(item?.owner ?? id))
    .map((source) => source.id);
  const related = [...new Set([item?.owner ?? [], object.related, sources, item?.targets ?? []].flat())];
  const age: Pairs = object.created === '' ? [] : [['Age', formatAge(Date.parse(object.created))]];
  return (
    <div class="summary">
      <div class="stack">
        <Why target={target} version={`${item?.health} ${object.yaml}`} />
        {item?.allocatable !== undefined && cluster.samples.length > 0 && (
          <Panel title="Usage">
            <div class="usage">
              <NodePlots node={item} samples={cluster.samples} />
            </div>
          </Panel>
        )}
        {object.containers.length > 0 && <Containers object={object} />}
        {target.kind !== 'Pod' && pods.length > 0 && <Pods pods={pods} />}
        <PairPanel title="Details" pairs={[...age, ...object.facts]} className="facts" />
      </div>
      <div class="stack">
        {related.length > 0 && (
          <Panel
            title="Related"
            aside={
              related.length > maxRelated && (
                <span class="muted">
                  {maxRelated} of {related.length}
                </span>
              )
            }
          >
            <ul class="related">
              {related.slice(0, maxRelated).map((other) => (
                <li key={other}>
                  <ObjectLink id={other} />
                </li>
              ))}
            </ul>
          </Panel>
        )}
        <PairPanel title="Labels" pairs={object.labels} className="pairs" />
        <PairPanel title="Annotations" pairs={object.annotations} className="pairs" />
      </div>
    </div>
  );
}
