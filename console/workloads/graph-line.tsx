// biome-ignore-all lint/a11y/useSemanticElements: the rows are positioned absolutely, which a table's cannot be
// biome-ignore-all lint/a11y/useFocusableInteractive: the links in the cells take the focus
import type { JSX } from 'preact';
import { targetOf } from '../../ctl/console/protocol.ts';
import type { Item } from '../cluster.ts';
import { counted } from '../format.ts';
import { Mark } from '../parts.tsx';
import { objectLink, workloadsLink } from '../route.ts';
import type { Line } from './layout.ts';

/** Up to so many pods are shown by name, and more as squares. */
const maxNamedPods = 3;
const maxSquares = 30;

/** The links of a line, from left to right. */
export const stopsOf = ({ cards, pods }: Line): Item[] => [
  ...cards.filter((card) => card !== undefined),
  ...pods.slice(0, maxSquares),
];

function describe({ kind, name, health, status, detail, targets = [], node }: Item): string {
  const to =
    targets.length > 0 &&
    `to ${targets
      .slice(0, 10)
      .map((id) => targetOf(id).name)
      .join(', ')}`;
  return [`${kind} ${name}`, health, status, detail, to, node && `on ${node}`].filter(Boolean).join(', ');
}

interface LineProps {
  readonly line: Line;
  readonly index: number;
  /** The one link of the graph that Tab stops at. */
  readonly active: string | undefined;
}

export function GraphLine({ line, index, active }: LineProps): JSX.Element {
  const { heading, cards, pods } = line;
  const link = (item: Item, className: string, content?: JSX.Element): JSX.Element => (
    <a
      key={item.id}
      class={`${className} ${item.health}`}
      href={objectLink(item)}
      data-id={item.id}
      tabIndex={item.id === active ? 0 : -1}
      aria-label={describe(item)}
      title={describe(item)}
    >
      {content}
    </a>
  );
  const card = (item: Item): JSX.Element =>
    link(
      item,
      'card',
      <>
        <Mark health={item.health} />
        <b>{item.name}</b>
        <span class="status">{item.status}</span>
        <small>
          <span class="kind">{item.kind}</span> {item.detail}
        </small>
      </>,
    );
  const namedPod = (pod: Item): JSX.Element =>
    link(
      pod,
      'pod',
      <>
        <Mark health={pod.health} />
        <span>{pod.name.slice(pod.name.lastIndexOf('-') + 1)}</span>
        {pods.length === 1 && pod.health !== 'healthy' && <span class="muted">{pod.status}</span>}
      </>,
    );
  return (
    <div class="line" role="row" aria-rowindex={index + 2} style={{ top: `${line.top}px`, height: `${line.height}px` }}>
      {heading !== undefined ? (
        <div role="rowheader" class="heading">
          <a href={workloadsLink({ namespace: heading })} tabIndex={-1}>
            {heading}
          </a>
        </div>
      ) : (
        <>
          {cards.map((item, column) => (
            <div key={column} role="gridcell">
              {item && card(item)}
            </div>
          ))}
          <div role="gridcell" class={pods.length > 0 ? 'pods' : undefined}>
            {pods.length <= maxNamedPods ? (
              pods.map(namedPod)
            ) : (
              <>
                <div class="squares">{pods.slice(0, maxSquares).map((pod) => link(pod, 'square'))}</div>
                <span class="muted">{counted(pods.length, 'pod')}</span>
              </>
            )}
          </div>
        </>
      )}
    </div>
  );
}
