// The rules by which a round gives findings. They are pure.

/** An acknowledged write. */
export interface Write {
  readonly id: string;
  /** The name of the pod. */
  readonly writer: string;
  /** When the writer opened the data, if it tells. */
  readonly writerStartedAt?: number;
  readonly sentAt: number;
  readonly acknowledgedAt: number;
}

/** What one fault did to one application. */
export interface Outcome {
  /** Names the round and the application. The same seed gives the same titles on Balsa and on Kubernetes. */
  readonly title: string;
  readonly writes: number;
  /** Two writers, lost writes, and whatever else is wrong without a comparison. */
  readonly harms: readonly string[];
  readonly newPods: number;
  readonly restarts: number;
  /** The clients whose connection from before the fault has ended or hangs. */
  readonly brokenConnections: readonly string[];
  /** By client: the longest time in which no write on a new connection was acknowledged. */
  readonly outageMs: Readonly<Record<string, number>>;
  /** By how much two runs of a correct cluster may differ in an outage. */
  readonly toleranceMs: number;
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
  for (const { writer, writerStartedAt, acknowledgedAt } of writes)
    takeovers.set(writer, Math.min(takeovers.get(writer) ?? Infinity, writerStartedAt ?? acknowledgedAt));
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

export function findLostWrites(writes: readonly Write[], storedIds: readonly string[]): string[] {
  const stored = new Set(storedIds);
  const lost = writes.filter(({ id }) => !stored.has(id));
  const writers = [...new Set(lost.map(({ writer }) => writer))].join(' and ');
  return lost.length === 0 ? [] : [`lost ${lost.length} of ${writes.length} acknowledged writes, of ${writers}`];
}

export function longestGapMs(writes: readonly Write[], from: number, to: number): number {
  const between = writes.map(({ acknowledgedAt }) => acknowledgedAt).filter((at) => at > from && at < to);
  const times = [from, ...between, to];
  return Math.max(...times.slice(1).map((at, index) => at - times[index]!));
}

export function findWorseThanKubernetes(balsa: Outcome, kubernetes: Outcome): string[] {
  const findings: string[] = [];
  if (balsa.newPods > kubernetes.newPods)
    findings.push(`${balsa.newPods} new pods, but ${kubernetes.newPods} on Kubernetes`);
  if (balsa.restarts > kubernetes.restarts)
    findings.push(`${balsa.restarts} restarts, but ${kubernetes.restarts} on Kubernetes`);

  for (const client of balsa.brokenConnections)
    if (!kubernetes.brokenConnections.includes(client))
      findings.push(`the kept connection ${client} broke, but not on Kubernetes`);

  for (const [client, outageMs] of Object.entries(balsa.outageMs)) {
    const upstreamMs = kubernetes.outageMs[client]!;
    if (outageMs > upstreamMs + balsa.toleranceMs)
      findings.push(`no write ${client} for ${seconds(outageMs)}, but for ${seconds(upstreamMs)} on Kubernetes`);
  }
  return findings;
}
