import { afterMicrotasks } from './after-microtasks.ts';
import { workFor } from './thread-turns.ts';

/** How long background work runs in one turn of the event loop: longer when the rest of the turn was, so that it is not starved. */
const sliceMs = { least: 4, most: 24, shareOfTheRest: 1 / 6 };
/** How long slices may be skipped in a row. */
const maxSkippedMs = 100;
/** Tasks that start together run the same code in step, which suits the CPU's caches. Fewer start where they would overrun a slice. */
const maxBatchSize = 8;
/**
 * The thread is saturated when it was this busy for this long. Servers that serve the nodes take half of a rollout's work off it.
 * Without a lower mark, the controllers would fill that half with smaller writes, for which every server and node pays.
 */
const saturation = { utilization: 0.9, sharedUtilization: 0.45, windowMs: 250 };

interface Lane {
  readonly name: string;
  readonly waiting: (() => void)[];
  /** Thread time that the lane's tasks have taken. */
  usedMs: number;
  /** The duration of a task in the last batch. */
  taskMs: number;
}

/**
 * Keeps the scheduler and the controllers from holding up their thread, which also serves the API and the node. Their tasks
 * start in a short slice of each turn of the event loop. The lane that has used least time goes first.
 */
export class BackgroundWork {
  readonly #lanes = new Map<string, Lane>();
  /** The used time of the lane served last. A lane that was idle starts from here, so idling earns no credit. */
  #floorMs = 0;
  #isRunning = false;
  #skipsNextSlice = false;
  #sample = performance.eventLoopUtilization();
  #sampledAt = 0;
  #isSaturated = false;
  #isLoadShared = false;
  readonly #now: () => number;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  /** Resolves when the caller may start. What it does until it next waits for I/O is charged to `lane`, one of a few names. */
  turn(name: string): Promise<void> {
    const lane = this.#lanes.getOrInsertComputed(name, () => ({ name, waiting: [], usedMs: 0, taskMs: 0 }));
    if (lane.waiting.length === 0) lane.usedMs = Math.max(lane.usedMs, this.#floorMs);
    if (!this.#isRunning) this.#runInNextTurn();
    return new Promise((resolve) => lane.waiting.push(resolve));
  }

  /** Keeps this turn of the event loop short, for what needs many turns. */
  skipSlice(): void {
    this.#skipsNextSlice = true;
  }

  /** Whether a slice is running or due. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** To be called when another server has written a pod. */
  noteSharedLoad(): void {
    this.#isLoadShared = true;
  }

  /** Whether the thread has had almost no idle time lately, or would have had none without the other servers. */
  get isSaturated(): boolean {
    const now = this.#now();
    if (now - this.#sampledAt >= saturation.windowMs) {
      const sample = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(sample, this.#sample);
      this.#isSaturated = utilization > (this.#isLoadShared ? saturation.sharedUtilization : saturation.utilization);
      this.#isLoadShared = false;
      this.#sample = sample;
      this.#sampledAt = now;
    }
    return this.#isSaturated;
  }

  #runInNextTurn(since: number = this.#now()): void {
    this.#isRunning = true;
    setImmediate(() => {
      const now = this.#now();
      const isSkipped = this.#skipsNextSlice && now - since < maxSkippedMs;
      this.#skipsNextSlice = false;
      if (isSkipped) return this.#runInNextTurn(since);
      const share = (now - since) * sliceMs.shareOfTheRest;
      this.#run(now, now + Math.min(Math.max(share, sliceMs.least), sliceMs.most));
    });
  }

  #run(now: number, until: number): void {
    const lane = this.#nextLane();
    if (lane === undefined) this.#isRunning = false;
    else if (now >= until) this.#runInNextTurn();
    else {
      this.#floorMs = lane.usedMs;
      workFor(lane.name);
      const fitting = Math.floor(sliceMs.least / lane.taskMs);
      const batch = lane.waiting.splice(0, Math.min(Math.max(fitting, 1), maxBatchSize));
      for (const start of batch) start();
      afterMicrotasks(() => {
        const end = this.#now();
        lane.usedMs += end - now;
        lane.taskMs = (end - now) / batch.length;
        this.#run(end, until);
      });
    }
  }

  #nextLane(): Lane | undefined {
    let next: Lane | undefined;
    for (const lane of this.#lanes.values()) {
      if (lane.waiting.length > 0 && (next === undefined || lane.usedMs < next.usedMs)) next = lane;
    }
    return next;
  }
}

/** The background work of this thread. */
export const backgroundWork: BackgroundWork = new BackgroundWork();
