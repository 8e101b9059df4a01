import type { DeviceStatus } from './drbd/status.ts';

const stalledAfterMs = 60_000;

/** Notices a request that never completes: the primary's disk hangs, or DRBD has lost a flush (see write-cache.ts). */
export class StallWatch {
  readonly #now: () => number;
  #transferredBytes = 0;
  #waitingSince: number | undefined;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  observe(status: DeviceStatus | undefined): void {
    const isOpen = status !== undefined && !status.state.isSuspended && status.requests.open > 0;
    const isLost = isOpen && status.requests.open > status.requests.onDiskOrPeer;
    const isIdle = isOpen && status.transferredBytes === this.#transferredBytes;
    this.#transferredBytes = status?.transferredBytes ?? 0;
    this.#waitingSince = isLost || isIdle ? (this.#waitingSince ?? this.#now()) : undefined;
  }

  get isStalled(): boolean {
    return this.#waitingSince !== undefined && this.#now() - this.#waitingSince >= stalledAfterMs;
  }
}
