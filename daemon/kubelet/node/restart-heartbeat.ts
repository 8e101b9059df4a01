// On a slow network, the time from one run's kubelet to the next one's can outlast the node's grace period.
// The pods serve all the while, so a balsad that stops or starts renews its Lease itself, through the other servers.
//
// The heartbeat also prolongs the node's pool addresses in the kernel. It writes no status, and
// acts only for a Node that is still Ready, in the same boot and at the same address.

import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import { formatMicroTime } from '../../apimachinery/time.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { leases, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Config } from '../../config/config.ts';
import { sleepUnlessAborted, unlessAborted, withTimeout } from '../../lib/bounded-wait.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { replaceFileAsync } from '../../lib/replace-file.ts';
import { isSuspectedDown } from '../../node-loss/rules/node-loss.ts';
import { bootId } from './host-facts.ts';

/** A start or a stop that is over by then sends nothing. */
const firstAfterMs = 2000;
const intervalMs = 5000;
const firstRenewalTimeoutMs = 10_000;
const attemptTimeoutMs = 20_000;
/** A start that takes longer counts as hung. */
const limitMs = 180_000;
const maxServers = 3;

export interface RestartHeartbeatOptions {
  readonly config: Pick<Config, 'nodeName' | 'nodeIp' | 'runDir'>;
  /** Differs for each process. */
  readonly runId: string;
  /** Whether a run has set up the pod network since the boot. */
  readonly hasPodNetwork: () => Promise<boolean>;
  readonly servers: () => Promise<readonly string[]>;
  readonly connect: (server: string, signal: AbortSignal) => ApiClient & { close(): void };
  readonly prolongAddresses: () => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class RestartHeartbeat {
  readonly #options: RestartHeartbeatOptions;
  /** Names the first run that has not finished its start, so that a crash loop renews only in its first run. */
  readonly #marker: string;
  #renewals = new AbortController();

  constructor(options: RestartHeartbeatOptions) {
    this.#options = options;
    this.#marker = join(options.config.runDir, 'balsad.starting');
  }

  /** Resolves at the first server's answer, and rejects if none answers in time. */
  async renewOnce(): Promise<void> {
    if (!(await this.#noteStart())) return;

    const signal = withTimeout(this.#renewals.signal, firstRenewalTimeoutMs);
    const servers = (await this.#options.servers()).slice(0, maxServers);
    await Promise.any(servers.map((server) => this.#renew(server, signal))).finally(() => this.stop());
  }

  async onStarting(): Promise<void> {
    if (await this.#noteStart()) this.#begin();
  }

  /** The kubelet and the announcer have taken over. */
  onStarted(): void {
    this.stop();
    rmSync(this.#marker, { force: true });
  }

  onStopping(): void {
    this.#begin();
  }

  stop(): void {
    this.#renewals.abort();
  }

  /** Returns whether this start follows a run that had started, and whose pods may therefore still serve. */
  async #noteStart(): Promise<boolean> {
    const { runId, hasPodNetwork } = this.#options;
    if (!existsSync(this.#marker)) await replaceFileAsync(this.#marker, runId, 0o644, { sync: 'none' });
    const isCrashLoop = readFileSync(this.#marker, 'utf8') !== runId;
    return !isCrashLoop && (await hasPodNetwork());
  }

  #begin(): void {
    const { servers, logger } = this.#options;
    this.#renewals = new AbortController();
    const { signal } = this.#renewals;
    servers()
      .then((all) => Promise.all(all.slice(0, maxServers).map((server) => this.#keepRenewing(server, signal))))
      .catch((err: unknown) => logger.debug({ err }, 'cannot list the servers'));
  }

  /** Each server has its own loop, so that a dead one delays no renewal. */
  async #keepRenewing(server: string, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    const deadline = clock.elapsed() + limitMs;
    await sleepUnlessAborted(firstAfterMs, signal, { clock });
    while (!signal.aborted && clock.elapsed() < deadline) {
      await this.#renew(server, withTimeout(signal, attemptTimeoutMs)).catch((err: unknown) =>
        logger.debug({ err, server }, "cannot renew the node's Lease"),
      );
      await sleepUnlessAborted(intervalMs, signal, { clock });
    }
  }

  async #renew(server: string, signal: AbortSignal): Promise<void> {
    const { config, connect, prolongAddresses, clock, logger } = this.#options;
    const name = config.nodeName;
    const client = connect(server, signal);
    try {
      const node = await unlessAborted(client.get(nodes, { name }, { resourceVersion: '0' }), signal);
      if (!this.#isInService(node)) return;

      await prolongAddresses().catch((err: unknown) => logger.warn({ err }, 'cannot keep the load-balancer addresses'));
      const patch = { spec: { renewTime: formatMicroTime(new Date(clock.now())) } };
      const key = { namespace: 'kube-node-lease', name };
      await unlessAborted(client.patch(leases, key, patch, { type: 'merge' }), signal);
      logger.info({ server }, "renewed the node's Lease while balsad stops or starts");
    } finally {
      client.close();
    }
  }

  /** Only the kubelet, which checks the pods, may bring back a node that was given up, has rebooted or has moved. */
  #isInService(node: Node): boolean {
    const isThisBoot = node.status?.nodeInfo?.bootID === bootId();
    const isThisAddress = internalIpsOf(node).includes(this.#options.config.nodeIp);
    return isThisBoot && isThisAddress && isNodeReady(node) && !isSuspectedDown(node);
  }
}
