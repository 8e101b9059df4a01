import type { Event } from '../../daemon/apimachinery/types/core-v1.ts';

export interface ContainerEvent {
  readonly container: string;
  readonly reason: string;
  readonly message: string;
  /** Milliseconds since 1970. */
  readonly at: number;
  /** When the server stored it, by the server's clock. */
  readonly storedAt: number;
}

const reasons: ReadonlySet<string | undefined> = new Set(['Pulling', 'Pulled', 'Started']);

/** Returns the pulls and starts in order, by the node's clock. An Event's name ends in the nanoseconds of its first occurrence, in hex. */
export function containerEvents(events: readonly Event[]): ContainerEvent[] {
  return events
    .flatMap(({ metadata, involvedObject, reason, message = '', firstTimestamp }) => {
      const [, container] = /\{(.+)\}$/.exec(involvedObject.fieldPath ?? '') ?? [];
      const [, stamp] = /\.([0-9a-f]{16})$/.exec(metadata.name ?? '') ?? [];
      if (container === undefined || stamp === undefined || !reasons.has(reason)) return [];
      const at = Number(BigInt(`0x${stamp}`) / 1_000_000n);
      const storedAt = Date.parse(metadata.creationTimestamp ?? '');
      return Math.abs(at - Date.parse(firstTimestamp ?? '')) <= 1000
        ? { container, reason: reason!, message, at, storedAt }
        : [];
    })
    .sort((a, b) => a.at - b.at);
}

/**
 * Returns what to add to the node's clock so that its events fit the server's times: none comes before the pod was scheduled, and no start
 * after the status that reports it. 0 if they fit as they are.
 */
export function clockCorrection(
  events: readonly ContainerEvent[],
  server: { readonly scheduled: number; readonly sandbox: number | undefined; readonly now: number },
  reportedStart: (container: string) => number | undefined,
): number {
  const [first] = events;
  if (first === undefined) return 0;
  const started = new Set<string>();
  let most = server.now - events.at(-1)!.at;
  for (const { container, reason, at } of events) {
    if (reason !== 'Started' || started.has(container)) continue;
    started.add(container);
    most = Math.min(most, (reportedStart(container) ?? Infinity) - at);
  }
  if (server.scheduled <= first.at && most >= 0) return 0;
  // The first pull follows the sandbox at once.
  return Math.min(most, (server.sandbox ?? server.scheduled) - first.at);
}
