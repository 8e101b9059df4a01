import { Counter } from 'prom-client';
import type { Resource } from '../../apimachinery/resource.ts';
import { Buckets } from '../../lib/metrics/buckets.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { publishHistogram } from '../../lib/metrics/read-histogram.ts';
import { type Labels, removeEntries, removeSeries } from '../../lib/metrics/remove-series.ts';
import { flatMapInTimeSlices } from '../../lib/time-slices.ts';

const events = new Counter({
  name: 'apiserver_watch_events_total',
  help: 'Events that watchers have been sent.',
  labelNames: ['group', 'version', 'resource'],
  registers: [metrics],
  // `inc` hashes the labels, which is too slow for each event of each watcher.
  collect() {
    for (const one of series.values()) {
      if (one.uncollected > 0) this.inc(one.labels, one.uncollected);
      one.uncollected = 0;
    }
  },
});

interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly buckets: Buckets;
  /** Events that the counter does not have yet. */
  uncollected: number;
}

const series = new Map<string, Series>();
const name = 'apiserver_watch_events_sizes';
const bounds = [1, 2, 4, 8, 16, 32, 64, 128].map((kibibytes) => kibibytes * 1024);
publishHistogram(name, 'Bytes that events of watches have.', () =>
  flatMapInTimeSlices(series.values(), ({ buckets, labels }) => buckets.samples(name, labels)),
);

/** Returns what counts the events sent to one watcher of a resource, by their sizes in bytes. */
export function watchEvents({ group, version, resource }: Resource): (sizes: readonly number[]) => void {
  const key = `${group}/${version}/${resource}`;
  const found = series.getOrInsertComputed(key, () => {
    const labels = { group, version, resource };
    return { labels, buckets: new Buckets(bounds), uncollected: 0 };
  });
  return (sizes) => {
    found.uncollected += sizes.length;
    for (const size of sizes) found.buckets.observe(size);
  };
}

export function removeWatchSeries(isGone: (labels: Labels) => boolean): Promise<void> {
  removeEntries(series, isGone);
  return removeSeries(events, isGone);
}
