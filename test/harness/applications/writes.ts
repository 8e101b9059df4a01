// What the record of acknowledged writes proves. These functions are pure.

/** An acknowledged write. */
export interface Write {
  readonly id: string;
  /** Names one start of a container. Absent if the application may have several writers. */
  readonly writer?: string;
  /** When the writer opened the data, if it tells. */
  readonly writerStartedAt?: number;
  readonly sentAt: number;
  readonly acknowledgedAt: number;
}

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/**
 * Kubernetes starts the replacement of a deleted pod while that pod shuts down, so two running pods are not yet two
 * writers. They are two writers if the old pod acknowledges a write that was sent after the new pod had taken the data
 * over: after the start of its postmaster, or after its first acknowledgement. The time of sending counts, because a
 * link that is down can delay the acknowledgement of an earlier write.
 */
export function findTwoWriters(writes: readonly Write[]): string[] {
  const takeovers = new Map<string, number>();
  for (const { writer, writerStartedAt, acknowledgedAt } of writes.toSorted(
    (a, b) => a.acknowledgedAt - b.acknowledgedAt,
  ))
    if (writer !== undefined && !takeovers.has(writer)) takeovers.set(writer, writerStartedAt ?? acknowledgedAt);
  const writers = [...takeovers].sort(([, a], [, b]) => a - b);

  return writers.slice(1).flatMap(([successor, tookOverAt], index) => {
    const [predecessor] = writers[index]!;
    const late = writes.filter(({ writer, sentAt }) => writer === predecessor && sentAt > tookOverAt);
    if (late.length === 0) return [];

    const overlap = seconds(Math.max(...late.map(({ sentAt }) => sentAt)) - tookOverAt);
    return [
      `two writers: ${predecessor} acknowledged ${late.length} writes in the ${overlap} after ${successor} began`,
    ];
  });
}

export function lostWrites(writes: readonly Write[], storedIds: readonly string[]): Write[] {
  const stored = new Set(storedIds);
  return writes.filter(({ id }) => !stored.has(id));
}

/** Returns the lengths of the pauses between `from`, the acknowledgements and `to`. */
export function gapsMs(writes: readonly Write[], from: number, to: number): number[] {
  const between = writes.map(({ acknowledgedAt }) => acknowledgedAt).filter((at) => at > from && at < to);
  const times = [from, ...between, to];
  return times.slice(1).map((at, index) => at - times[index]!);
}
