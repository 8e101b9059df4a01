import { externalAddressesOn } from '../../apimachinery/balsa/server-addresses.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { listAndWatch, type Retry } from '../../client/list-and-watch.ts';
import { sleepUnlessAborted } from '../../lib/bounded-wait.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { phaseOf } from '../../transport/tls/rotation-step.ts';
import { apiServersOf } from './api-servers.ts';
import { reachableServers } from './reachable-servers.ts';

const selection = { namespace: 'default', labelSelector: 'kubernetes.io/service-name=kubernetes' };
const retryMs = 10_000;
/** A CA rotation waits for this node. */
const rotating = { retryMs: 1000, forMs: 30_000 };

/** On the endpoints of the API, while CAs are replaced: what nodes are to confirm. */
export const caStepAnnotation = 'balsa.local/authority-step';

const listeners = new WeakMap<readonly string[], Set<() => void>>();

/** Changes a node's list of servers in place, and tells those who follow it. */
export function replaceServers(servers: string[], found: readonly string[]): void {
  servers.splice(0, servers.length, ...found);
  for (const listener of listeners.get(servers) ?? []) listener();
}

/** Returns the function that unsubscribes. */
export function onServersReplaced(servers: readonly string[], listener: () => void): () => void {
  const following = listeners.get(servers) ?? new Set();
  listeners.set(servers, following.add(listener));
  return () => following.delete(listener);
}

export interface FollowOptions {
  readonly client: ApiClient;
  readonly servers: string[];
  readonly onChange: (servers: readonly string[]) => void;
  readonly agent?: {
    /** Verifies the servers at their external addresses, which an agent may have to use. */
    ca(): string;
    isReached(server: string): boolean;
    /** How long to wait before acting on a change, which all agents see at the same moment. */
    jitterMs(): number;
    /** Told again and again which step the replacement of the CAs has come to. */
    onCaStep(step: string): void;
  };
  readonly logger: Logger;
}

/**
 * Keeps `servers`, which clients read whenever they connect, equal to the API servers that the cluster has; `onChange` keeps
 * them for the next start. A list that is empty is not believed: a node that knows no server could never ask again.
 */
export function followServers(options: FollowOptions): { stop(): Promise<void> } {
  const { client, servers, agent, onChange, logger } = options;
  const stopping = new AbortController();
  const { signal } = stopping;
  const applying = new Mutex();
  let slices = new Map<string | undefined, EndpointSlice>();
  let events = 0;
  let applied: string | undefined;
  let last = { step: '', expectsNextUntil: 0 };
  const pause = (ms: number): Promise<void> => sleepUnlessAborted(ms, signal, { ref: false });
  const apply = async (): Promise<void> => {
    const items = [...slices.values()].filter(({ metadata }) => metadata?.name === 'kubernetes');
    const step = items.map(({ metadata }) => metadata?.annotations?.[caStepAnnotation]).find(Boolean) ?? '';
    if (step !== last.step) {
      const isLast = step === '' || phaseOf(step) === 'forget';
      last = { step, expectsNextUntil: isLast ? 0 : performance.now() + rotating.forMs };
    }
    if (step !== '') agent?.onCaStep(step);
    const advertised = { apiServers: apiServersOf(items), externalAddresses: externalAddressesOn(items) };
    const found =
      agent === undefined
        ? advertised.apiServers
        : (await reachableServers(advertised, servers, agent.ca(), signal, agent.isReached)).sort();
    if (signal.aborted) return;
    const isChanged = found.length > 0 && found.join() !== [...servers].sort().join();
    if (isChanged) {
      replaceServers(servers, found);
      onChange(found);
      logger.info({ servers: found }, 'the API servers have changed');
    }
    applied = servers.join();
  };
  const applySoon = (): void => {
    const delayMs = applied === undefined ? 0 : (agent?.jitterMs() ?? 0);
    void pause(delayMs)
      .then(() => applying.run(() => (signal.aborted ? undefined : apply())))
      .catch((err: unknown) => logger.warn({ err }, 'cannot take over the list of API servers'));
  };
  const list = async (): Promise<string> => {
    const eventsBefore = events;
    const { items, metadata } = await client.list(endpointslices, selection);
    // An event that has overtaken the list may be newer, and is not sent again.
    if (events === eventsBefore) slices = new Map(items.map((slice) => [slice.metadata?.name, slice]));
    applySoon();
    return metadata?.resourceVersion ?? '';
  };
  const onError = (err: unknown): Retry => {
    logger.debug({ err }, 'cannot list or watch the API servers');
    return { relist: true };
  };
  const watching = listAndWatch<EndpointSlice>({
    list,
    watch: (resourceVersion) =>
      client.watch(endpointslices, { ...selection, resourceVersion, allowWatchBookmarks: true, signal }),
    onSet(slice) {
      events++;
      slices.set(slice.metadata?.name, slice);
      applySoon();
    },
    onDelete(slice) {
      events++;
      slices.delete(slice.metadata?.name);
    },
    onError,
    backoff: { initialMs: 500, maxMs: retryMs / 2 },
    jitter: Math.random,
    clock: systemClock,
    signal,
  });
  /** Repeats what may have failed: a step, and the search for an address at which a server answers. */
  const retry = async (): Promise<void> => {
    while (agent !== undefined && !signal.aborted) {
      await pause(performance.now() < last.expectsNextUntil ? rotating.retryMs : retryMs);
      if (signal.aborted || applied === undefined) continue;
      if (last.step !== '') agent.onCaStep(last.step);
      const mayHaveOtherAddress = externalAddressesOn([...slices.values()]) !== '' && !servers.every(agent.isReached);
      // From a fresh list: the membership check may have found servers that the watch does not know yet.
      if (mayHaveOtherAddress || applied !== servers.join()) await list().catch(onError);
    }
  };
  const retrying = retry();
  return {
    async stop() {
      stopping.abort();
      await Promise.all([watching, retrying, applying.idle()]);
    },
  };
}
