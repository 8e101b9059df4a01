import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatCpu, formatMemory, percentOf } from '../format.ts';

/** A canvas does not follow the theme, so these colours suit both. */
export const measures = {
  cpu: { label: 'CPU', colour: '#14a89a', format: formatCpu, smallestScale: 125 },
  memory: { label: 'Memory', colour: '#7c74f2', format: formatMemory, smallestScale: 2 ** 22 },
  disk: { label: 'Disk', colour: '#d9882b', format: formatMemory, smallestScale: 2 ** 30 },
} as const;

/** What pods use too. */
export type Measure = Exclude<keyof typeof measures, 'disk'>;

const height = 64;
/** The time axis grows by whole minutes. */
const minute = 60;

function optionsFor(colour: string, width: number, onPoint: (index: number | undefined) => void): uPlot.Options {
  return {
    width,
    height,
    padding: [1, 0, 1, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    axes: [{ show: false }, { show: false }],
    scales: { x: { time: false }, y: { range: [0, 1] } },
    series: [{}, { stroke: colour, fill: `${colour}26`, width: 1.5, points: { show: false } }],
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)] },
  };
}

interface PlotProps {
  readonly measure: keyof typeof measures;
  readonly subject: string;
  /** Seconds since 1970, and the value at each. */
  readonly data: [number[], (number | null)[]];
  /** The top of the axis; 0 if there is no limit. */
  readonly capacity: number;
}

/** Usage over time. The caption has the last value, or the one under the pointer. */
export function Plot({ measure, subject, data, capacity }: PlotProps): JSX.Element {
  const { label, colour, format, smallestScale } = measures[measure];
  const [times, values] = data;
  const peak = Math.max(0, ...values.map((each) => each ?? 0));
  const top =
    capacity > 0
      ? Math.max(capacity, peak)
      : smallestScale * 2 ** Math.max(0, Math.ceil(Math.log2(peak / smallestScale)));
  const end = times.at(-1) ?? 0;
  const minutes = Math.max(1, Math.ceil((end - (times[0] ?? 0)) / minute));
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
    const shares = values.map((each) => (each === null ? null : each / top));
    // One sample alone would draw nothing.
    plot.current?.setData(
      times.length === 1
        ? [
            [end - 2, end],
            [...shares, ...shares],
          ]
        : [times, shares],
      false,
    );
    plot.current?.setScale('x', { min: end - minutes * minute, max: end });
  }, [data, top]);

  const value = values.at(pointed ?? -1) ?? undefined;
  const time = pointed === undefined ? undefined : times[pointed];
  const tick = (amount: number): string => (capacity > 0 ? percentOf(amount, capacity) : format(amount));
  return (
    <figure class="plot">
      <figcaption>
        <span class="muted">{time === undefined ? label : new Date(time * 1000).toLocaleTimeString()}</span>
        <b>{value === undefined ? 'no data' : format(value)}</b>
        <span class="muted share">
          {value !== undefined && (capacity > 0 ? `${percentOf(value, capacity)} of ${format(capacity)}` : 'no limit')}
        </span>
      </figcaption>
      <div class="y-axis">
        <span>{tick(top)}</span>
        <span>{tick(top / 2)}</span>
        <span>0</span>
      </div>
      <div
        class="area"
        ref={element}
        role="img"
        aria-label={`${label} of ${subject} over time, at most ${format(peak)}`}
      />
      <div class="x-axis">
        <span>{minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`} ago</span>
        <span>now</span>
      </div>
    </figure>
  );
}
