import type { JSX } from 'preact';
import { columnOf, type Edge, lineHeight } from './layout.ts';

/** In hundredths of the graph's width, as `.line` in workloads.css has them. */
const cardWidth = 21;
const gap = 5;

/** One route can lead to thousands of Services, and more curves than this are a blur. */
const maxEdges = 300;

interface EdgesProps {
  readonly edges: readonly Edge[];
  /** The part of the graph that is drawn, in pixels. */
  readonly top: number;
  readonly bottom: number;
  readonly highlighted: string | undefined;
}

/** The edges that have an end in view. */
export function Edges({ edges, top, bottom, highlighted }: EdgesProps): JSX.Element {
  const ends = (edge: Edge): number =>
    [edge.fromLine, edge.toLine].filter((line) => line.top >= top && line.top < bottom).length;
  const shown = edges
    .filter((edge) => ends(edge) > 0)
    .sort((a, b) => ends(b) - ends(a))
    .slice(0, maxEdges);
  const curve = ({ from, fromLine, toLine }: Edge): string => {
    const x = columnOf(from) * (cardWidth + gap) + cardWidth;
    const [y1, y2] = [fromLine, toLine].map((line) => line.top - top + lineHeight / 2);
    return `M${x} ${y1}C${x + gap * 0.6} ${y1} ${x + gap * 0.4} ${y2} ${x + gap} ${y2}`;
  };
  const toneOf = ({ from, to }: Edge): string =>
    from.id === highlighted || to.id === highlighted ? 'highlighted' : to.health === 'failing' ? 'failing' : 'plain';
  const height = bottom - top;
  return (
    <svg
      class="edges"
      aria-hidden="true"
      viewBox={`0 0 100 ${height}`}
      preserveAspectRatio="none"
      style={{ top: `${top}px`, height: `${height}px` }}
    >
      {['plain', 'failing', 'highlighted'].map((tone) => (
        <path
          key={tone}
          class={tone}
          d={shown
            .filter((edge) => toneOf(edge) === tone)
            .map(curve)
            .join('')}
        />
      ))}
    </svg>
  );
}
