import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Cluster } from '../cluster.ts';
import { counted } from '../format.ts';
import { Check, Empty } from '../parts.tsx';
import { type Filter, workloadsLink } from '../route.ts';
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
  const search = (text: string): void => {
    // Not an entry of the history for each letter.
    history.replaceState(null, '', workloadsLink({ ...filter, search: text }));
    dispatchEvent(new HashChangeEvent('hashchange'));
  };
  const workloads = layout.lines.flatMap(({ cards }) => cards[2] ?? []);
  const barePods = workloads.filter(({ kind }) => kind === 'Pod').length;
  const pods = layout.lines.reduce((sum, line) => sum + line.pods.length, barePods);
  return (
    <div class="page fills">
      <h1 class="unseen">Workloads</h1>
      <div class="toolbar">
        <input
          type="search"
          aria-label="Search"
          placeholder="Search names, hosts, images and nodes  ( / )"
          value={filter.search}
          onInput={(event) => search(event.currentTarget.value)}
        />
        <select
          aria-label="Namespace"
          value={filter.namespace}
          onChange={(event) => change({ namespace: event.currentTarget.value })}
        >
          {[...new Set(['', filter.namespace, ...namespaces])].sort().map((name) => (
            <option key={name} value={name}>
              {name || 'All namespaces'}
            </option>
          ))}
        </select>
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
