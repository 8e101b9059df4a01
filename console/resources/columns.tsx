import type { ComponentChildren } from 'preact';
import { type ListView, targetOf } from '../../ctl/console/protocol.ts';
import type { Cluster } from '../cluster.ts';
import { measures } from '../overview/plot.tsx';
import { Mark, ObjectLink } from '../parts.tsx';
import { objectLink } from '../route.ts';
import { type Usage, usageText } from '../usage.tsx';
import { ReplicationBadge } from '../volume-replication.tsx';
import { figureText, usedSpace, type VolumeUsage } from '../volume-usage.tsx';
import { sortKeyOf } from './cell-order.ts';

type ListRow = ListView['rows'][number];

export interface Column {
  readonly name: string;
  readonly description?: string;
  show(row: ListRow): ComponentChildren;
  sortKey(row: ListRow): number | string;
}

const namespaceOf = ({ id }: ListRow): string => targetOf(id).namespace;

/** The server's columns, of which the first links to the object, with the namespace before them and the `measured` ones after. */
export function columnsOf(list: ListView, cluster: Cluster, wide: boolean, measured: readonly Column[]): Column[] {
  const linked = ({ id, cells: [text] }: ListRow): ComponentChildren => {
    const health = cluster.items.get(id)?.health;
    return (
      <span class="named">
        {health !== undefined && <Mark health={health} />}
        {text ? (
          <a class="object-link" href={objectLink(targetOf(id))}>
            {text}
          </a>
        ) : (
          <ObjectLink id={id} short />
        )}
      </span>
    );
  };
  const served = list.columns.flatMap((column, index): Column[] => {
    const text = ({ cells }: ListRow): string => cells[index] ?? '';
    return column.wide && !wide
      ? []
      : [{ ...column, show: index === 0 ? linked : text, sortKey: (row) => sortKeyOf(text(row)) }];
  });
  return [
    ...(list.namespaced && list.namespace === ''
      ? [{ name: 'Namespace', show: namespaceOf, sortKey: namespaceOf }]
      : []),
    ...served,
    ...measured,
  ];
}

export const podColumns = ({ pods }: Usage): Column[] =>
  (['cpu', 'memory'] as const).map((measure) => ({
    name: measures[measure].label,
    show: ({ id }) => usageText(pods[id], measure),
    sortKey: ({ id }) => pods[id]?.[measure] ?? -1,
  }));

const replicationColumn = (volumes: VolumeUsage['volumes']): Column => ({
  name: 'Replication',
  description: 'Whether a replicated volume would survive the loss of a node',
  show({ id }) {
    const replication = volumes[id]?.replication;
    return replication ? <ReplicationBadge {...replication} /> : '–';
  },
  sortKey: ({ id }) => volumes[id]?.replication?.state ?? '',
});

export const volumeColumns = ({ volumes }: VolumeUsage): Column[] => [
  {
    name: usedSpace.label,
    description: 'The disk space that a local-path volume uses',
    show: ({ id }) => figureText(usedSpace, volumes[id]),
    sortKey: ({ id }) => volumes[id]?.usedBytes ?? -1,
  },
  ...(Object.values(volumes).some(({ replication }) => replication) ? [replicationColumn(volumes)] : []),
];
