import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatCpu, formatMemory, percentOf } from '../format.ts';

/** A canvas does not follow the theme, so these colours suit both. */
export const measures = {
  cpu: { label: 'CPU', colour: '#14a89a', format: formatCpu },
  memory: { label: 'Memory', colour: '#7c74f2', format: formatMemory },
} as const;

export type Measure = keyof typeof measures;

const height = 56;

function optionsFor(colour: string, width: number, onPoint: (index: number | undefined) => void): uPlot.Options {
  return {
    width,
    height,
    padding: [4, 0, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    axes: [{ show: false }, { show: false }],
    scales: { x: { time: false }, y: { range: (_, __, most) => [0, (most || 1) * 1.25] } },
    series: [{}, { stroke: colour, fill: `${colour}26`, width: 1.5, points: { show: false } }],
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)] },
  };
}

interface PlotProps {
  readonly measure: Measure;
  readonly subject: string;
  /** Seconds since 1970, and the value at each. */
  readonly data: [number[], (number | null)[]];
  readonly capacity: number;
}

/** Usage over time. The caption has the last value, or the one under the pointer. */
export function Plot({ measure, subject, data, capacity }: PlotProps): JSX.Element {
  const { label, colour, format } = measures[measure];
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [pointed, setPointed] = useState<number>();
  useLayoutEffect(() => {
    const host = element.current!;
    const created = new uPlot(optionsFor(colour, host.clientWidth, setPointed), [[], []], host);
    const observer = new ResizeObserver(() => created.setSize({ width: host.clientWidth, height }));
    observer.observe(host);
    plot.current = created;
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [colour]);
  useLayoutEffect(() => {
    const [[time = 0, ...later], [value = null]] = data;
    // One sample alone would draw nothing.
    plot.current?.setData(
      later.length > 0
        ? data
        : [
            [time - 1, time],
            [value, value],
          ],
    );
  }, [data]);

  const [times, values] = data;
  const value = values.at(pointed ?? -1) ?? undefined;
  const time = pointed === undefined ? undefined : times[pointed];
  const peak = Math.max(0, ...values.map((each) => each ?? 0));
  return (
    <figure class="plot">
      <figcaption>
        <span class="muted">{time === undefined ? label : new Date(time * 1000).toLocaleTimeString()}</span>
        <b>{value === undefined ? 'no data' : format(value)}</b>
        <span class="muted share">
          {value !== undefined && capacity > 0 && `${percentOf(value, capacity)} of ${format(capacity)}`}
        </span>
      </figcaption>
      <div ref={element} role="img" aria-label={`${label} of ${subject} over time, at most ${format(peak)}`} />
    </figure>
  );
}
