import { backoffMs } from '../../lib/backoff.ts';
import { sleepUnlessAborted } from '../../lib/bounded-wait.ts';
import { errorMessage } from '../../lib/errors.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { Logind } from '../../lib/systemd/logind.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import type { KubeletContext } from '../context.ts';
import { isCritical } from '../pods/critical-pod.ts';
import type { PodWorker } from '../pods/pod-worker.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import type { NodeHealth } from './node-health.ts';
import type { ShutdownHandover } from './shutdown-handover.ts';

const verdict = {
  reason: 'Terminated',
  message: 'Pod was terminated in response to imminent node shutdown.',
  isDisruption: true,
};
/** Beyond the grace period: for the Node's status before it, and for those of the last pods after it. */
const nodeStatusMs = 2000;
const podStatusMs = 5000;
const pollMs = 100;
const retry = { initialMs: 1000, maxMs: 60_000 };

export interface GracefulShutdownOptions {
  readonly logind: Logind;
  readonly context: KubeletContext;
  readonly workers: PodWorkers;
  readonly health: NodeHealth;
  readonly handover: ShutdownHandover;
  readonly refreshNode: () => Promise<void>;
}

const isLive = ({ phase }: PodWorker): boolean => phase === 'syncing' || phase === 'terminating';

/** Delays a shutdown of the host until the node is NotReady and its pods have stopped: ordinary ones first, then critical ones. */
export class GracefulShutdown {
  readonly #options: GracefulShutdownOptions;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** Why a shutdown would not be delayed now. */
  problem: string | undefined;

  constructor(options: GracefulShutdownOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#running;
  }

  /** A node without logind still runs pods, so a failure is reported and retried. */
  async #run(): Promise<void> {
    const { logind, context, handover } = this.#options;
    const { signal } = this.#stopping;
    const delayMs = nodeStatusMs + handover.maxDelayMs + context.settings.shutdown.gracePeriodMs + podStatusMs;
    let failures = 0;
    const ready = (): void => {
      failures = 0;
      this.problem = undefined;
      this.#resume();
    };
    while (!signal.aborted) {
      try {
        await logind.watch({ delayMs, ready, prepare: () => this.#stopPods(), signal });
      } catch (error) {
        this.#report(error);
        await sleepUnlessAborted(backoffMs(failures++, retry), signal);
      }
    }
  }

  #report(error: unknown): void {
    const { events, logger } = this.#options.context;
    const cause = errorMessage(error).trim().replaceAll('\n', ': ');
    const problem = `--shutdown-grace-period has no effect without D-Bus and systemd-logind: ${cause}`;
    if (problem === this.problem) return;
    this.problem = problem;
    logger.warn(problem);
    events.node('Warning', 'NodeShutdown', problem);
  }

  #resume(): void {
    const { context, health, refreshNode } = this.#options;
    if (!health.isShuttingDown) return;
    health.isShuttingDown = false;
    context.events.node('Normal', 'NodeShutdown', 'Shutdown manager detected shutdown cancellation');
    inBackground(this.#options.context.logger, refreshNode());
  }

  async #stopPods(): Promise<void> {
    const { context, workers, health, handover, refreshNode } = this.#options;
    const { gracePeriodMs, criticalPodsMs } = context.settings.shutdown;
    context.logger.info('the host is shutting down; stopping pods');
    context.events.node('Normal', 'NodeShutdown', 'Shutdown manager detected shutdown event');
    health.isShuttingDown = true;
    // First, so that the replacements of the pods are scheduled elsewhere.
    await this.#waitFor(refreshNode(), performance.now() + nodeStatusMs);
    await this.#waitFor(handover.replacePods(), performance.now() + handover.maxDelayMs);
    const live = workers.all.filter(isLive);
    const critical = live.filter(({ state }) => isCritical(state.pod));
    await this.#stopGroup(
      live.filter((worker) => !critical.includes(worker)),
      gracePeriodMs - criticalPodsMs,
    );
    await this.#stopGroup(critical, criticalPodsMs);
    const deadline = performance.now() + podStatusMs;
    await this.#waitUntil(() => !live.some(isLive), deadline);
    await this.#waitFor(Promise.all(live.map(({ uid }) => context.status.flush(uid))), deadline);
    context.logger.info({ stillRunning: live.filter(isLive).length }, 'pods have stopped; the shutdown goes on');
  }

  async #stopGroup(group: readonly PodWorker[], periodMs: number): Promise<void> {
    const seconds = Math.max(1, Math.floor(periodMs / 1000));
    for (const worker of group) worker.condemn(verdict, seconds);
    await this.#waitUntil(() => !group.some(isLive), performance.now() + periodMs);
  }

  async #waitUntil(isDone: () => boolean, deadline: number): Promise<void> {
    const timeoutMs = deadline - performance.now();
    await pollUntil(() => isDone() || this.#stopping.signal.aborted, { intervalMs: pollMs, timeoutMs });
  }

  /** The API may be out of reach. `write` retries and logs by itself. */
  #waitFor(write: Promise<unknown>, deadline: number): Promise<void> {
    let isDone = false;
    inBackground(
      this.#options.context.logger,
      write.finally(() => {
        isDone = true;
      }),
    );
    return this.#waitUntil(() => isDone, deadline);
  }
}
