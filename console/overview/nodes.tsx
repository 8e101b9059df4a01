import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Sample } from '../../ctl/console/protocol.ts';
import { type Cluster, type Item, itemsOf, worstFirst } from '../cluster.ts';
import { counted } from '../format.ts';
import { Empty, Mark, ObjectLink, Panel, usePages } from '../parts.tsx';
import { Plot } from './plot.tsx';

const nodesPerPage = 8;

export function NodePlots({ node, samples }: { node: Item; samples: readonly Sample[] }): JSX.Element {
  const data = useMemo(() => {
    const times = samples.map(({ time }) => time);
    const own = samples.map(({ nodes }) => nodes.find(([name]) => name === node.name));
    const column = (index: 1 | 2): [number[], (number | null)[]] => [times, own.map((each) => each?.[index] ?? null)];
    return { cpu: column(1), memory: column(2) };
  }, [samples, node.name]);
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
