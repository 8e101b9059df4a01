import { setTimeout as delay } from 'node:timers/promises';
import { isApiError } from '../apimachinery/api-error.ts';
import { claimsOf } from '../apimachinery/claim-users.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import { endpointslices, nodes } from '../apimachinery/types/resources.ts';
import type { Config } from '../config/config.ts';
import { hasCheckpoint } from '../data-directory/checkpoint-files.ts';
import type { OfflineRun } from '../kubelet/pods/replaced-pods.ts';
import type { Containerd } from '../kubelet/runtime/containerd/containerd.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { pollUntil } from '../lib/retry.ts';
import { apiServersOf } from '../membership/join/api-servers.ts';
import { isBehind } from '../offline/behind-marker.ts';
import { askForBoundPods, listOwnPods } from '../offline/bound-pods.ts';
import { type CheckpointClient, openCheckpoint } from '../offline/checkpoint-client.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { offlineComponents } from './offline-components.ts';

/** How long a starting node waits for a server, or a server for its quorum, before it starts from its checkpoint. */
const serverTimeoutMs = 5000;
const serverCheckMs = 1000;
/** A server that is about to have a quorum may know that a volume was restored on another node. */
const patienceWithClaimsMs = 60_000;

/** Opens the checkpoint, without the pods that any server knows to be deleted. */
async function openConfirmedCheckpoint(
  { config, servers, membership, logger }: NodeContext,
  signal: AbortSignal,
): Promise<{ client: CheckpointClient; hasAnswer: boolean }> {
  const client = await openCheckpoint(config.dataDir, config.nodeName);
  const known = [...servers, ...(membership?.apiServers ?? [])];
  // Until its own API runs, a server's list has only itself, and the first server has no membership file.
  if (config.role.includes('server')) {
    const { items } = await client.list(endpointslices);
    known.push(...apiServersOf(items.filter(({ metadata }) => metadata?.namespace === 'default')));
  }
  const bound = await askForBoundPods({
    servers: [...new Set(known)],
    listPods: (server) => listOwnPods(config, server, signal),
    patienceMs: client.ownPods.some((pod) => claimsOf(pod).length > 0) ? patienceWithClaimsMs : 0,
    intervalMs: serverCheckMs,
    signal,
    logger,
  });
  if (bound === undefined) return { client, hasAnswer: false };

  const gone = client.ownPods.filter(({ metadata }) => !bound.has(metadata.uid ?? '')).map(keyOf);
  if (gone.length > 0)
    logger.warn({ pods: gone }, 'a server says that these pods are no longer on this node: they do not start');
  return { client: await openCheckpoint(config.dataDir, config.nodeName, bound), hasAnswer: true };
}

/**
 * Runs the node's pods from the checkpoint while its start waits for a server. These components stop before the regular ones start,
 * so nothing ever mixes remembered objects with fresh ones, and pods notice the change as little as a restart of balsad.
 */
export class OfflineMode {
  /** For `balsactl status`. */
  status: string | undefined;
  /** Set once pods have been started from the checkpoint, until the regular kubelet has taken them over. */
  run: OfflineRun | undefined;
  #isPossible: boolean;
  readonly #startsAt = performance.now() + serverTimeoutMs;
  #running: Stoppable | undefined;

  constructor({ offlineStart, role, dataDir, runDir }: Config, logger: Logger) {
    this.#isPossible = offlineStart && role.includes('agent') && hasCheckpoint(dataDir);
    if (!this.#isPossible || !isBehind(runDir)) return;
    logger.info('the checkpoint is older than what runs on this node, and is not used');
    this.#isPossible = false;
  }

  /** False without a usable checkpoint, and once a server has answered. */
  get isPossible(): boolean {
    return this.#isPossible;
  }

  start({ containerd, store }: NodeNeeds<'containerd' | 'store'>, context: NodeContext): Stoppable {
    const stopping = new AbortController();
    const { signal } = stopping;
    // An agent has no store.
    if (store?.isOnlyServer === true) this.#isPossible = false;
    const started = this.#run(containerd, context, signal).catch((error: unknown) => {
      if (signal.aborted) return undefined;
      this.#isPossible = false;
      this.status = `cannot start from the checkpoint, so pods wait for a server: ${errorMessage(error)}`;
      context.logger.error(this.status);
      return undefined;
    });
    this.#running = {
      async stop() {
        stopping.abort();
        await (await started)?.stop();
      },
    };
    return this.#running;
  }

  /** A server has answered. Resolves when the regular components may start. */
  async end(logger: Logger): Promise<void> {
    if (this.#isPossible && this.status !== undefined) logger.info('a server answers: leaving the checkpoint');
    this.#isPossible = false;
    await this.#running?.stop();
    this.#running = undefined;
    this.status = undefined;
  }

  async #run(
    containerd: Containerd | undefined,
    context: NodeContext,
    signal: AbortSignal,
  ): Promise<Stoppable | undefined> {
    if (!this.#isPossible) return undefined;
    const { config, servers, startup, logger } = context;
    await delay(Math.max(0, this.#startsAt - performance.now()), undefined, { signal });
    const { client, hasAnswer } = await openConfirmedCheckpoint(context, signal);
    signal.throwIfAborted();
    const reason = hasAnswer ? 'not yet in step with the cluster' : 'no server answers';
    this.status = `${reason}: the node runs from its checkpoint of ${client.writtenAt}`;
    logger.warn(this.status);
    startup.onWaiting?.(this.status);
    this.run = { pods: client.ownPods, since: Date.now() };
    const env = { config, servers, client, containerd };
    const manager = new ComponentManager(offlineComponents, {
      env,
      logger,
      logField: 'offline',
      onUncaught: 'escalate',
    });
    await manager.start(signal);
    return manager;
  }
}

/** An agent that can run from its checkpoint waits here for a server. A refusal is an answer too: it ends offline mode. */
export async function waitForServer(
  { access }: NodeNeeds<'access'>,
  { config, node: { offline }, startup, signal, logger }: NodeContext,
): Promise<void> {
  const serverAnswers = async (): Promise<boolean> => {
    try {
      await access.clients.kubelet.get(nodes, { name: config.nodeName });
      return true;
    } catch (err) {
      if (isApiError(err) && err.code < 500 && err.code !== 429) return true;
      logger.debug({ err }, 'no server answers');
    }
    startup.signal?.throwIfAborted();
    return false;
  };
  await pollUntil(() => !offline.isPossible || serverAnswers(), { intervalMs: serverCheckMs, signal });
  await offline.end(logger);
}
