// Sends the problems of `balsactl status` to `notify-url`, and a heartbeat to `heartbeat-url`. Every server runs it: the
// leader speaks for the cluster, and without a quorum the first of the remaining servers does.
import { join } from 'node:path';
import { quorumProblemId } from '../../apimachinery/balsa/status-problem.ts';
import { type ClusterStore, isExternal } from '../../cluster/cluster-store.ts';
import { digestOf } from '../../config/cluster-settings.ts';
import type { Config } from '../../config/options.ts';
import { sleepUnlessAborted, within } from '../../lib/bounded-wait.ts';
import { systemClock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { Announcer } from './announcer.ts';
import { formats } from './formats.ts';
import { inFile, inStore, type LedgerStorage } from './ledger-storage.ts';
import { observeStatus, type StatusObservation } from './observe-status.ts';
import { clusterOf, sendHeartbeat, sendNews } from './receiver.ts';

const pollMs = 28_000;
const heartbeatMs = 60_000;
const storeTimeoutMs = 5000;

export interface NotifierOptions {
  readonly config: Config;
  readonly running: ClusterStore;
  readonly isLeader: () => boolean;
  readonly clusterName: () => string;
  readonly logger: Logger;
}

export class Notifier {
  readonly #options: NotifierOptions;
  readonly #stopping = new AbortController();
  readonly #timers: Periodic[] = [];
  /** By option: why its last request has failed. */
  readonly #failures = new Map<string, string>();
  readonly #receiver: string;
  readonly #ofQuorum: Announcer;
  /** Only while this server leads, because another leader changes the stored ledger. */
  #ofCluster: Announcer | undefined;

  constructor(options: NotifierOptions) {
    this.#options = options;
    const { dataDir, notifyUrl, notifyFormat, heartbeatUrl } = options.config;
    this.#receiver = digestOf(`${notifyFormat} ${notifyUrl}`);
    this.#ofQuorum = this.#announcer(inFile(join(dataDir, 'notifications.json'), this.#receiver));
    if (notifyUrl !== '') this.#repeat('notify-url', pollMs, () => this.#poll());
    if (heartbeatUrl !== '') this.#repeat('heartbeat-url', heartbeatMs, () => this.#beat());
  }

  problem(): string | undefined {
    return [...this.#failures].map(([option, failure]) => `${option}: ${failure}`).join('; ') || undefined;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await within(storeTimeoutMs, Promise.all(this.#timers.map((timer) => timer.stop())));
  }

  #repeat(option: string, intervalMs: number, task: () => Promise<void>): void {
    const { logger } = this.#options;
    const failed = (err: unknown): void => {
      if (this.#stopping.signal.aborted) return;
      if (!this.#failures.has(option)) logger.warn({ err }, `cannot send to ${option}; will retry`);
      this.#failures.set(option, errorMessage(err));
    };
    this.#timers.push(
      every(intervalMs, { logger }, () => task().then(() => void this.#failures.delete(option), failed)),
    );
  }

  #announcer(storage: LedgerStorage): Announcer {
    const { config, running, clusterName } = this.#options;
    const { signal } = this.#stopping;
    return new Announcer({
      storage,
      clock: systemClock,
      cluster: clusterOf(running.clusterId, clusterName()),
      format: formats[config.notifyFormat],
      send: (news) => sendNews(config, news, signal),
      pause: (ms) => sleepUnlessAborted(ms, signal),
    });
  }

  /** Reads from the store, because a server whose disk hangs still believes in the leader that it last knew. */
  async #hasQuorum(): Promise<boolean> {
    const read = this.#options.running.store.range({ key: Buffer.from('health'), countOnly: true });
    return (await within(storeTimeoutMs, read).catch(() => undefined)) !== undefined;
  }

  /** Whether this server, whose store does not answer, is the one to say so. */
  #speaksWithoutQuorum(stores: StatusObservation['stores']): boolean {
    const { running } = this.#options;
    // An external etcd lists the servers, so none knows of the others now.
    if (isExternal(running)) return true;

    const others = stores.filter(({ memberId }) => memberId !== running.memberId);
    const hasOtherLeader = others.some(({ memberId, leaderId }) => leaderId === memberId);
    return !hasOtherLeader && others.every(({ memberId }) => memberId > running.memberId);
  }

  async #poll(): Promise<void> {
    const { config, running, isLeader } = this.#options;
    const hasQuorum = await this.#hasQuorum();
    if (!hasQuorum || !isLeader()) this.#ofCluster = undefined;
    if (!hasQuorum) {
      const { problems, stores } = await observeStatus(config, this.#stopping.signal);
      const ofStore = problems.filter(({ id }) => [quorumProblemId, 'store', 'status'].includes(id));
      return this.#ofQuorum.observe({
        problems: this.#speaksWithoutQuorum(stores) ? ofStore : [],
        mayHide: () => true,
      });
    }

    await this.#ofQuorum.observe({ problems: [], mayHide: () => false });
    if (!isLeader()) return;
    const { problems, mayHide } = await observeStatus(config, this.#stopping.signal);
    this.#ofCluster ??= this.#announcer(inStore(running.store, this.#receiver));
    // A receiver need not be told afterwards that it was down.
    const others = problems.filter(
      ({ id, cause }) => !(id.endsWith('/notifications') && cause?.startsWith('notify-url')),
    );
    await this.#ofCluster.observe({ problems: others, mayHide });
  }

  async #beat(): Promise<void> {
    const { config, isLeader } = this.#options;
    if (isLeader() && (await this.#hasQuorum())) await sendHeartbeat(config.heartbeatUrl, this.#stopping.signal);
  }
}
