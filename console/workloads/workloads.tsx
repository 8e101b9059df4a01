import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Cluster } from '../cluster.ts';
import { counted } from '../format.ts';
import { Check, Empty, NamespaceSelect, Search } from '../parts.tsx';
import { type Filter, replaceRoute, workloadsLink } from '../route.ts';
import { Graph } from './graph.tsx';
import { layOut } from './layout.ts';

export function Workloads({
  cluster: { items, connection },
  filter,
}: {
  cluster: Cluster;
  filter: Filter;
}): JSX.Element {
  const link = workloadsLink(filter);
  const isLimited = connection?.limits.length !== 0;
  const layout = useMemo(() => layOut(items, filter, isLimited), [items, link, isLimited]);
  const namespaces = useMemo(() => new Set([...items.values()].map(({ namespace }) => namespace)), [items]);
  const change = (part: Partial<Filter>): void => location.assign(workloadsLink({ ...filter, ...part }));
  const workloads = layout.lines.flatMap(({ cards }) => cards[2] ?? []);
  const barePods = workloads.filter(({ kind }) => kind === 'Pod').length;
  const pods = layout.lines.reduce((sum, line) => sum + line.pods.length, barePods);
  return (
    <div class="page fills">
      <h1 class="unseen">Workloads</h1>
      <div class="toolbar">
        <Search
          label="Search"
          hint="Name, host, image or node"
          value={filter.search}
          onInput={(search) => replaceRoute(workloadsLink({ ...filter, search }))}
        />
        <NamespaceSelect value={filter.namespace} known={namespaces} onChange={(namespace) => change({ namespace })} />
        <Check label="Only unhealthy" checked={filter.unhealthy} onChange={(unhealthy) => change({ unhealthy })} />
        <span class="muted end">
          {counted(workloads.length - barePods, 'workload')} · {counted(pods, 'pod')}
        </span>
      </div>
      {layout.lines.length > 0 ? (
        <Graph key={link} layout={layout} />
      ) : (
        <div class="panel">
          <Empty>{link === workloadsLink() ? 'There are no workloads that you may see.' : 'Nothing matches.'}</Empty>
        </div>
      )}
    </div>
  );
}
