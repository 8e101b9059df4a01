import type { Logger } from '../lib/logger.ts';
import { every } from '../lib/periodic.ts';
import { guarded } from '../lib/uncaught-errors.ts';
import type { KernelEvent, Netlink } from './netlink.ts';

export interface KernelWatchOptions {
  readonly netlink: Pick<Netlink, 'monitor'>;
  /** Sees every event, and says whether it calls for `onChange`. An overflow always does. */
  readonly concerns: (event: KernelEvent) => boolean;
  /** For state that sends no events: returns a text that changes with it. */
  readonly poll?: () => Promise<string>;
  readonly onChange: () => void;
  readonly logger: Logger;
}

export interface KernelWatch {
  /** Call after writing polled state: losing it again would give the text of the last poll, and go unnoticed. */
  wrote(): void;
  stop(): void;
}

/** Lets the steps of one firewall reload or link change arrive together. */
const settleMs = 50;
/** Bounds the work that a busy or competing program can cause. */
const minChangeIntervalMs = 1000;
const pollIntervalMs = 2000;

type Listener = (event: KernelEvent) => void;

/** All watches of a process share one pair of sockets. */
const monitors = new Map<KernelWatchOptions['netlink'], { listeners: Set<Listener>; stops: (() => void)[] }>();

/** Calls `onChange` soon after another program has changed kernel state that its caller keeps, at most once a second. */
export function watchKernel(options: KernelWatchOptions): KernelWatch {
  const { concerns, poll, onChange, logger } = options;
  let pending: NodeJS.Timeout | undefined;
  let lastChangeAt = Number.NEGATIVE_INFINITY;
  let polled: string | undefined;
  let stopped = false;
  const changed = (): void => {
    if (stopped) return;
    pending ??= setTimeout(
      guarded(logger, () => {
        pending = undefined;
        lastChangeAt = performance.now();
        onChange();
      }),
      Math.max(settleMs, lastChangeAt + minChangeIntervalMs - performance.now()),
    ).unref();
  };
  const unsubscribe = subscribe(options, (event) => {
    if (concerns(event) || event.kind === 'overflow') changed();
  });
  const poller =
    poll &&
    every(pollIntervalMs, { logger, isAligned: true }, async () => {
      const text = await poll().catch((error: unknown) => {
        logger.debug({ err: error }, 'polling the kernel failed');
        return String(error);
      });
      if (text !== polled) changed();
      polled = text;
    });
  return {
    wrote() {
      polled = undefined;
    },
    stop() {
      stopped = true;
      unsubscribe();
      void poller?.stop();
      clearTimeout(pending);
    },
  };
}

function subscribe({ netlink, logger }: KernelWatchOptions, listener: Listener): () => void {
  const monitor = monitors.get(netlink) ?? { listeners: new Set<Listener>(), stops: [] };
  if (!monitors.has(netlink)) {
    monitors.set(netlink, monitor);
    for (const source of ['nftables', 'routing'] as const) {
      try {
        monitor.stops.push(
          netlink.monitor(source, (events) => {
            for (const event of events) for (const each of monitor.listeners) each(event);
          }),
        );
      } catch (error) {
        logger.warn({ err: error, source }, 'no netlink events: only the periodic check restores lost kernel state');
      }
    }
  }
  monitor.listeners.add(listener);
  return () => {
    if (!monitor.listeners.delete(listener) || monitor.listeners.size > 0) return;
    monitors.delete(netlink);
    for (const stop of monitor.stops) stop();
  };
}

/** True when the event says that the nftables table may have been changed. */
export function touchesTable(event: KernelEvent, table: string): boolean {
  return event.kind === 'overflow' || (event.kind === 'table' && event.name === table);
}
