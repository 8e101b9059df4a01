// Sends the cluster's problems to `notify-url`, and a heartbeat to `heartbeat-url`. Every server runs it: the
// leader speaks for the cluster, and without a quorum the first of the remaining servers does.

import { join } from 'node:path';
import { digestOf } from '../../config/cluster-settings.ts';
import type { Config } from '../../config/options.ts';
import { type ClusterStore, isExternal } from '../../external-etcd/cluster-store.ts';
import { sleepUnlessAborted, within } from '../../lib/bounded-wait.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Report } from '../../lib/components/component.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import type { Observe } from '../monitor.ts';
import type { ServerFacts } from '../rule.ts';
import { storeRule } from '../rules/servers.ts';
import { Announcer } from './announcer.ts';
import { formats } from './formats.ts';
import { inFile, inStore, type LedgerStorage } from './ledger-storage.ts';
import { clusterOf, sendHeartbeat, sendNews } from './receiver.ts';

const pollMs = 28_000;
const heartbeatMs = 60_000;
/** The heartbeat outlasts two passes that fail, as during a change of the leader. */
const blindAfterMs = 3 * pollMs;
const undeliveredKind = 'NotDelivered';
const storeTimeoutMs = 5000;

export interface NotifierOptions {
  readonly config: Config;
  readonly running: ClusterStore;
  readonly isLeader: () => boolean;
  readonly clusterName: () => string;
  readonly observe: Observe;
  readonly clock?: Pick<Clock, 'now' | 'elapsed'>;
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
  readonly #clock: Pick<Clock, 'now' | 'elapsed'>;
  /** When this server last saw and delivered all problems, or had no need to. */
  #soundAt: number;

  constructor(options: NotifierOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#soundAt = this.#clock.elapsed();
    const { dataDir, notifyUrl, notifyFormat, heartbeatUrl } = options.config;
    this.#receiver = digestOf(`${notifyFormat} ${notifyUrl}`);
    this.#ofQuorum = this.#announcer(inFile(join(dataDir, 'notifications.json'), this.#receiver));
    if (notifyUrl !== '') this.#repeat('notify-url', pollMs, () => this.poll());
    if (heartbeatUrl !== '') this.#repeat('heartbeat-url', heartbeatMs, () => this.beat());
  }

  problem(): Report {
    const cause = [...this.#failures].map(([option, failure]) => `${option}: ${failure}`).join('; ');
    return cause === '' ? undefined : { cause, kind: this.#failures.has('notify-url') ? undeliveredKind : undefined };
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
      every(intervalMs, { logger, isAligned: true }, () =>
        task().then(() => void this.#failures.delete(option), failed),
      ),
    );
  }

  #announcer(storage: LedgerStorage): Announcer {
    const { config, running, clusterName } = this.#options;
    const { signal } = this.#stopping;
    return new Announcer({
      storage,
      clock: this.#clock,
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
  #speaksWithoutQuorum({ answers }: ServerFacts): boolean {
    const { running } = this.#options;
    // An external etcd lists the servers, so none knows of the others now.
    if (isExternal(running)) return true;

    const others = [...answers.values()].flatMap(({ store }) =>
      store?.memberId && store.memberId !== running.memberId ? store : [],
    );
    const hasOtherLeader = others.some(({ memberId, leaderId }) => leaderId === memberId);
    return !hasOtherLeader && others.every(({ memberId }) => memberId > running.memberId);
  }

  async poll(): Promise<void> {
    const { running, isLeader, observe } = this.#options;
    const hasQuorum = await this.#hasQuorum();
    if (!hasQuorum || !isLeader()) {
      this.#ofCluster = undefined;
      this.#soundAt = this.#clock.elapsed();
    }
    if (!hasQuorum) {
      const { problems, facts } = await observe();
      const ofStore = problems.filter(({ rule }) => rule === storeRule.name);
      return this.#ofQuorum.observe({ problems: this.#speaksWithoutQuorum(facts) ? ofStore : [], mayHide: () => true });
    }

    // An all-clear that the receiver refuses must not hold up the cluster's news.
    await this.#ofQuorum.observe({ problems: [], mayHide: () => false }).finally(async () => {
      if (!isLeader()) return;
      const { problems, silenced, mayHide, isComplete } = await observe();
      this.#ofCluster ??= this.#announcer(inStore(running.store, this.#receiver));
      // A receiver need not be told afterwards that it was down.
      await this.#ofCluster.observe({
        problems: problems.filter(({ kind }) => kind !== undeliveredKind),
        silenced,
        mayHide,
      });
      if (isComplete) this.#soundAt = this.#clock.elapsed();
    });
  }

  /** The owner takes silence for health, so the heartbeat stops while problems cannot be seen or sent. */
  async beat(): Promise<void> {
    const { config, isLeader } = this.#options;
    if (config.notifyUrl !== '' && this.#clock.elapsed() - this.#soundAt > blindAfterMs) return;
    if (isLeader() && (await this.#hasQuorum())) await sendHeartbeat(config.heartbeatUrl, this.#stopping.signal);
  }
}
