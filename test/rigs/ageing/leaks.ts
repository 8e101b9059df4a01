import type { HeapCensus } from './heap.ts';

/** Paths in a heap change from one census to the next, so only a gain in this many intervals counts. */
export const intervalsToJudge = 3;
/** A round has dozens of pods, so this finds an object that is kept for each pod, Service, request or stream. */
const leastGainPerRound = 4;

/** Caches with a bound in bytes, which take more rounds to fill than a run has. */
const boundedCaches = [
  /#history|#pastVersions|#filling|\bobject\.(metadata|spec|status)/, // The watch cache.
  /#batches/, // The network view's log.
  /\b(older|newer)\b|\bvalue\.event\b/, // The lists of BoundedCache.
  /(lastOfFamily|parsed\d*|programs|verified)\.#entries|^#entries\.value\.(identity|problem|_sessionCache)/, // Their entries.
  /#tree|#evaluate/, // The CEL programs in one of them.
  /#tail/, // The end of the Raft log.
  /recentLines/,
  /usageRecorder/,
];

/**
 * Node.js keeps an empty list for each duration of an unreferenced timer that was cleared, until that time is over.
 * The deadlines of watches are random, and up to an hour. A timer that still runs counts under a field of its list.
 */
const emptyTimerLists = /timerListMap$/;

/**
 * A server's first watches share a few version strings. Each gets its own when it is renewed, so their number grows
 * until it is that of the watches. A watch that is never closed counts under `query`.
 */
const versionsOfWatches = /\bquery\.resourceVersion$/;

export interface CensusAfterRound {
  readonly round: number;
  readonly census: HeapCensus;
}

/** Describes the owners that have gained objects in each of the last intervals. */
export function findLeaks(history: readonly CensusAfterRound[]): string[] {
  const last = history.slice(-intervalsToJudge - 1);
  if (last.length <= intervalsToJudge) return [];

  const countsOf = (owner: string): number[] => last.map(({ census }) => census.get(owner) ?? 0);
  const alwaysGains = (counts: number[]): boolean =>
    counts.slice(1).every((count, i) => count - counts[i] >= leastGainPerRound * (last[i + 1].round - last[i].round));
  // V8's own roots have no name.
  const owners = [...last.at(-1).census.keys()].filter(
    (owner) => owner !== '' && !emptyTimerLists.test(owner) && !versionsOfWatches.test(owner),
  );
  return owners
    .filter((owner) => alwaysGains(countsOf(owner)) && !boundedCaches.some((cache) => cache.test(owner)))
    .map((owner) => `${owner}: ${countsOf(owner).join(' -> ')}`);
}
