import { Fragment, type JSX } from 'preact';
import {
  type Amount,
  type Diagnosis,
  idOf,
  type ObjectView,
  type Pairs,
  type Target,
  type TextTable,
} from '../../ctl/console/protocol.ts';
import { CauseView } from '../causes.tsx';
import type { Cluster, Item } from '../cluster.ts';
import { formatAge } from '../format.ts';
import type { Loaded } from '../hooks.ts';
import { NodePlots } from '../overview/nodes.tsx';
import { Badge, Empty, Failure, Loading, Mark, ObjectLink, Panel, usePages } from '../parts.tsx';
import { cellClass, Table } from '../table.tsx';
import { PodPlots, type Usage, UsageCells, useUsage } from '../usage.tsx';
import { isVolumeKind, VolumePanel } from '../volume-usage.tsx';
import { Certificates, KeptLogs, podOwners, Runs } from './details.tsx';

const maxRelated = 30;
const maxValueLength = 300;

function Why({ value, error }: Loaded<Diagnosis>): JSX.Element | null {
  if (value === undefined) return <Failure text={error} />;
  if (value.causes.length === 0) return null;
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
    </Panel>
  );
}

function Checks({ value }: Loaded<Diagnosis>): JSX.Element | null {
  const lines = [...(value?.checked ?? []), ...(value?.notChecked ?? []).map((what) => `Not checked: ${what}`)];
  if (lines.length === 0) return null;
  return (
    <Panel title="Checked">
      <ul class="related next">
        {lines.map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
    </Panel>
  );
}

function Pods({ of, pods }: { of: Target; pods: readonly Item[] }): JSX.Element {
  const usage = useUsage(of.namespace);
  const headings = ['Name', 'Status', 'Containers', 'CPU', 'Memory'];
  const isOfNode = of.kind === 'Node';
  const { shown, pager } = usePages(pods, 20);
  return (
    <Panel title="Pods" aside={pager}>
      <Table headings={isOfNode ? ['Namespace', ...headings] : [...headings, 'Node']}>
        {shown.map(({ id, health, status, detail, node, namespace }) => (
          <tr key={id}>
            {isOfNode && <td>{namespace}</td>}
            <td>
              <ObjectLink id={id} short />
            </td>
            <td>
              <Badge health={health}>{status}</Badge>
            </td>
            <td>{detail}</td>
            <UsageCells amount={usage.pods[id]} />
            {!isOfNode && (
              <td>{node && <ObjectLink id={idOf({ kind: 'Node', namespace: '', name: node })} short />}</td>
            )}
          </tr>
        ))}
      </Table>
      {usage.error !== undefined && <footer class="muted">{usage.error}</footer>}
    </Panel>
  );
}

const NoPods = ({ cluster: { connection } }: { cluster: Cluster }): JSX.Element => (
  <Panel title="Pods">
    {connection?.loaded ? (
      <Empty>No pod {connection.limits.length > 0 && 'that you may see '}uses this claim.</Empty>
    ) : (
      <Loading />
    )}
  </Panel>
);

const Containers = ({
  object,
  usage,
}: {
  object: ObjectView;
  usage: Usage['pods'][string] | undefined;
}): JSX.Element => (
  <Panel title="Containers">
    <Table headings={['Name', 'State', 'Restarts', 'CPU', 'Memory', 'Image']}>
      {object.containers.map(({ name, init, health, state, restarts, image }) => (
        <tr key={name}>
          <td>
            <b>{name}</b> {init && <span class="chip">init</span>}
          </td>
          <td>
            <Badge health={health}>{state}</Badge>
          </td>
          <td>{restarts}</td>
          <UsageCells amount={usage?.containers.find((each) => each.name === name)} />
          <td class="wraps">
            <code>{image}</code>
          </td>
        </tr>
      ))}
    </Table>
  </Panel>
);

function PodPanels({ target, object, limits }: { target: Target; object: ObjectView; limits: Amount }): JSX.Element {
  const usage = useUsage(target.namespace, target.name);
  return (
    <>
      <Containers object={object} usage={usage.pods[idOf(target)]} />
      <PodPlots id={idOf(target)} usage={usage} limits={limits} />
    </>
  );
}

const TablePanel = ({ title, headings, rows }: TextTable): JSX.Element => (
  <Panel title={title}>
    <Table headings={headings}>
      {rows.map((cells, row) => (
        <tr key={row}>
          {cells.map((cell, column) => (
            <td key={column} class={headings[column] === 'message' ? 'wraps' : cellClass(cell)}>
              {cell}
            </td>
          ))}
        </tr>
      ))}
    </Table>
  </Panel>
);

const shortened = (pairs: Pairs): Pairs =>
  pairs.map(([name, value]) => [name, value.length > maxValueLength ? `${value.slice(0, maxValueLength)}…` : value]);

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
            <dd>{value}</dd>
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
  readonly diagnosis: Loaded<Diagnosis>;
}

export function Summary({ cluster, target, object, pods, diagnosis }: SummaryProps): JSX.Element {
  const id = idOf(target);
  const item = cluster.items.get(id);
  const sources = [...cluster.items.values()]
    .filter(({ targets }) => targets?.includes(item?.owner ?? id))
    .map((source) => source.id);
  const related = [...new Set([item?.owner ?? [], object.related, sources, item?.targets ?? []].flat())];
  const tables = object.tables.map((table) => <TablePanel key={table.title} {...table} />);
  const isDiagnosing = diagnosis.value === undefined && diagnosis.error === undefined;
  const isClaim = target.kind === 'PersistentVolumeClaim';
  const leadsToPods = item?.targets !== undefined;
  const age: Pairs = object.created === '' ? [] : [['Age', formatAge(Date.parse(object.created))]];
  const details = <PairPanel title="Details" pairs={[...age, ...object.facts]} className="facts" />;
  return (
    <div class="summary">
      <div class="stack">
        {isDiagnosing && item?.health === 'failing' && <Loading>Looking for the cause…</Loading>}
        <Why {...diagnosis} />
        {item?.allocatable !== undefined && cluster.samples.length > 0 && (
          <Panel title="Usage">
            <div class="usage">
              <NodePlots node={item} samples={cluster.samples} withDisk />
            </div>
          </Panel>
        )}
        {object.limits !== undefined && <PodPanels target={target} object={object} limits={object.limits} />}
        {isClaim && details}
        {isVolumeKind(target.kind) && <VolumePanel id={id} />}
        {leadsToPods && tables}
        {target.kind === 'Ingress' && <Certificates target={target} />}
        {target.kind === 'CronJob' && <Runs target={target} />}
        {podOwners.includes(target.kind) && <KeptLogs target={target} />}
        {target.kind !== 'Pod' && pods.length > 0 && <Pods of={target} pods={pods} />}
        {isClaim && pods.length === 0 && <NoPods cluster={cluster} />}
        <PairPanel title="Data" pairs={object.data} className="pairs data" />
        {!isClaim && details}
        {!leadsToPods && tables}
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
        {item !== undefined && (isDiagnosing ? <Loading>Checking…</Loading> : <Checks {...diagnosis} />)}
        <PairPanel title="Labels" pairs={object.labels} className="pairs" />
        <PairPanel title="Annotations" pairs={shortened(object.annotations)} className="pairs" />
      </div>
    </div>
  );
}
