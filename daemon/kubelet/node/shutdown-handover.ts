// Moves a node's traffic to the other nodes before its host powers off or reboots.

import { isNodeReady, isPodActive, isPodReady } from '../../apimachinery/conditions.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { sleepUnlessAborted, unlessAborted, withTimeout } from '../../lib/bounded-wait.ts';
import { pollUntil, retry } from '../../lib/retry.ts';
import { isBeingReplaced } from '../../node-loss/rules/pod-replacement.ts';
import { requestReplacement } from '../../node-loss/rules/request-replacement.ts';
import type { KubeletContext } from '../context.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import type { NodeHealth } from './node-health.ts';

const replacementMs = 30_000;
/** Enough for an election. Servers that are silent for longer are taken to be shutting down too. */
const apiTimeoutMs = 5000;
const addressHandOverMs = 2000;
const terminationMs = 15_000;
const pollMs = 500;
const sampledNodes = 50;

export interface ShutdownHandoverOptions {
  readonly context: KubeletContext;
  readonly proxyClient: ApiClient | undefined;
  readonly nodeName: string;
  readonly workers: PodWorkers;
  readonly health: NodeHealth;
  readonly refreshNode: () => Promise<void>;
  readonly signal: AbortSignal;
}

const repelsPods = ({ spec }: Node): boolean =>
  (spec?.taints ?? []).some(({ key }) => key === 'node.kubernetes.io/not-ready');

export class ShutdownHandover {
  readonly #options: ShutdownHandoverOptions;

  constructor(options: ShutdownHandoverOptions) {
    this.#options = options;
  }

  /** How long `replacePods` may delay a shutdown. */
  get maxDelayMs(): number {
    return this.#options.proxyClient === undefined ? 0 : replacementMs;
  }

  /** The pods that are not replaced only leave the endpoints. They end with the host, and run again after its boot. */
  async run(): Promise<void> {
    const { context, workers, health, signal } = this.#options;
    if (health.isShuttingDown || !(await this.replacePods())) return;

    // An only replica has nobody to take over, so it serves until the replaced pods have ended.
    const haveEnded = (): boolean => workers.pods.every(({ metadata }) => metadata.deletionTimestamp === undefined);
    await pollUntil(haveEnded, { intervalMs: pollMs, timeoutMs: terminationMs, signal });

    const serving = workers.all.filter(({ state }) => isPodReady(state.pod));
    health.isOutOfService = true;
    workers.wakeAll();
    await Promise.all([
      ...serving.map(({ state }) => context.endpointRemoval?.wait(state)),
      sleepUnlessAborted(addressHandOverMs, signal),
    ]);
    context.logger.info('the node is out of service; the shutdown goes on');
  }

  /** Makes the node NotReady, and waits for its pods' replacements. Returns false if nobody is there to take over. */
  async replacePods(): Promise<boolean> {
    const { context, health, nodeName, refreshNode, signal } = this.#options;
    const deadline = performance.now() + replacementMs;
    const waitUntil = (isDone: () => Promise<boolean>): Promise<boolean> =>
      pollUntil(async () => (await this.#ask(isDone)) || !(await this.#hasPeers()), {
        intervalMs: pollMs,
        timeoutMs: deadline - performance.now(),
        signal,
      });
    try {
      if (!(await this.#hasPeers())) return false;
      context.logger.info('the host is shutting down; handing over to the other nodes');
      health.isShuttingDown = true;
      await this.#ask(refreshNode);

      const replicas = (await this.#ask(() => this.#activePods())).filter(
        (pod) => isPodReady(pod) && controllerOf(pod)?.kind === 'ReplicaSet',
      );
      // Until the taint is there, a replacement could be scheduled to this node.
      if (replicas.length > 0) await waitUntil(() => context.client.get(nodes, { name: nodeName }).then(repelsPods));
      if (!(await this.#hasPeers())) return false;

      // The leader withdraws the request of a pod that must not run twice, or that fits nowhere else.
      await Promise.all(
        replicas.map((pod) => this.#ask(() => requestReplacement(context.client, pod, 'NodeShutdown'))),
      );
      if (!(await waitUntil(async () => !(await this.#activePods()).some(isBeingReplaced))))
        context.logger.warn('some replacements are not Ready in time; drain the node before a reboot to wait longer');
      return await this.#hasPeers();
    } catch (err) {
      context.logger.warn({ err }, 'cannot hand over to the other nodes; the shutdown goes on');
      return false;
    }
  }

  async #hasPeers(): Promise<boolean> {
    const { proxyClient, nodeName } = this.#options;
    if (proxyClient === undefined) return false;
    const { items } = await this.#ask(() => proxyClient.list(nodes, { limit: sampledNodes }));
    return items.some((node) => node.metadata.name !== nodeName && isNodeReady(node));
  }

  async #activePods(): Promise<Pod[]> {
    const { context, nodeName } = this.#options;
    const { items } = await context.client.list(pods, { fieldSelector: `spec.nodeName=${nodeName}` });
    return items.filter(isPodActive);
  }

  #ask<T>(request: () => Promise<T>): Promise<T> {
    const signal = withTimeout(this.#options.signal, apiTimeoutMs);
    return unlessAborted(retry(request, { intervalMs: pollMs, timeoutMs: apiTimeoutMs - 2 * pollMs, signal }), signal);
  }
}
