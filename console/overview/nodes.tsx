import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { type Sample, targetOf } from '../../ctl/console/protocol.ts';
import { type Cluster, type Item, itemsOf, worstFirst } from '../cluster.ts';
import { counted } from '../format.ts';
import { useCall, useNow } from '../hooks.ts';
import { Empty, Mark, ObjectLink, Panel, usePages } from '../parts.tsx';
import { Plot } from './plot.tsx';

const nodesPerPage = 8;

const historyRefreshMs = 60_000;

interface NodePlotsProps {
  readonly node: Item;
  readonly samples: readonly Sample[];
  readonly withDisk?: boolean;
}

/** The node's own samples of the last day, and then the console's. A user who may not ask the node sees only the latter. */
export function NodePlots({ node, samples, withDisk }: NodePlotsProps): JSX.Element {
  const { value: history } = useCall('usageHistory', targetOf(node.id), useNow(historyRefreshMs));
  const data = useMemo(() => {
    const kept = history?.samples ?? [];
    const live = samples.map(({ time, nodes }) => {
      const [, cpu = null, memory = null] = nodes.find(([name]) => name === node.name) ?? [];
      return [time, cpu, memory] as const;
    });
    const all = [...kept.filter(([time]) => time < (live[0]?.[0] ?? Infinity)), ...live];
    const column = (rows: readonly (readonly (number | null)[])[], index: number): [number[], (number | null)[]] => [
      rows.map(([time]) => time ?? 0),
      rows.map((row) => row[index] ?? null),
    ];
    return { cpu: column(all, 1), memory: column(all, 2), disk: column(kept, 3) };
  }, [samples, history, node.name]);
  return (
    <>
      {(['cpu', 'memory'] as const).map((measure) => (
        <Plot
          key={measure}
          measure={measure}
          subject={node.name}
          data={data[measure]}
          capacity={node.allocatable?.[measure] ?? 0}
        />
      ))}
      {withDisk && history !== undefined && history.samples.length > 0 && (
        <Plot measure="disk" subject={node.name} data={data.disk} capacity={history.diskBytes} />
      )}
    </>
  );
}

export function Nodes({ cluster }: { cluster: Cluster }): JSX.Element {
  const { shown, pager } = usePages(itemsOf(cluster, 'Node').sort(worstFirst), nodesPerPage);
  const pods = itemsOf(cluster, 'Pod').filter(({ health }) => health !== 'idle');
  const unavailable = cluster.metrics?.unavailable;
  return (
    <Panel title="Nodes" aside={pager}>
      {shown.length === 0 && <Empty>There are no nodes that you may see.</Empty>}
      {shown.length > 0 && unavailable !== undefined && <Empty>{unavailable}</Empty>}
      <ul class="rows">
        {shown.map((node) => (
          <li key={node.id} class="node">
            <div class="node-name">
              <Mark health={node.health} />
              <ObjectLink id={node.id} short />
              <span class="muted">
                {node.status} · {counted(pods.filter((pod) => pod.node === node.name).length, 'pod')}
              </span>
              <span class="muted">{node.detail}</span>
            </div>
            {cluster.samples.length > 0 && <NodePlots node={node} samples={cluster.samples} />}
          </li>
        ))}
      </ul>
    </Panel>
  );
}
