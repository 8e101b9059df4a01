import { setTimeout as delay } from 'node:timers/promises';
import { externalAddressesOn } from '../../apimachinery/server-addresses.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Logger } from '../../lib/logger.ts';
import { phaseOf } from '../../transport/tls/rotation-step.ts';
import { apiServersOf } from './api-servers.ts';
import { reachableServers } from './reachable-servers.ts';

const everyMs = 10_000;
/** After a step of a CA rotation, the next is expected soon. */
const rotating = { everyMs: 1000, forMs: 30_000 };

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

/**
 * Keeps `servers`, which clients read whenever they connect, equal to the API servers that the cluster has; `onChange` keeps
 * them for the next start. A list that is empty is not believed: a node that knows no server could never ask again.
 */
export function followServers(options: {
  readonly client: ApiClient;
  readonly servers: string[];
  /** Of an agent, which may have to use the servers' external addresses: the CA that they are verified with. */
  readonly ca?: () => string;
  readonly onChange: (servers: readonly string[]) => void;
  /** Told each time which step the replacement of the CAs has come to. */
  readonly onCaStep?: (step: string) => void;
  readonly logger: Logger;
}): { stop(): Promise<void> } {
  const { client, servers, onChange, logger } = options;
  const stopping = new AbortController();
  let last = { step: '', expectsNextUntil: 0 };
  const follow = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      try {
        const { items } = await client.list(endpointslices, {
          namespace: 'default',
          labelSelector: 'kubernetes.io/service-name=kubernetes',
        });
        const step = items
          .map(({ metadata }) => metadata?.annotations?.[caStepAnnotation])
          .find((each) => each !== undefined);
        if (step !== undefined) options.onCaStep?.(step);
        if (step !== undefined && step !== last.step)
          last = { step, expectsNextUntil: phaseOf(step) === 'forget' ? 0 : performance.now() + rotating.forMs };
        const advertised = { apiServers: apiServersOf(items), externalAddresses: externalAddressesOn(items) };
        const found =
          options.ca === undefined
            ? advertised.apiServers
            : (await reachableServers(advertised, servers, options.ca(), stopping.signal)).sort();
        if (found.length > 0 && found.join() !== [...servers].sort().join()) {
          replaceServers(servers, found);
          onChange(found);
          logger.info({ servers: found }, 'the API servers have changed');
        }
      } catch (error) {
        logger.debug({ err: error }, 'cannot list the API servers');
      }
      const waitMs = performance.now() < last.expectsNextUntil ? rotating.everyMs : everyMs;
      await delay(waitMs, undefined, { signal: stopping.signal, ref: false }).catch(() => undefined);
    }
  };
  const following = follow();
  return {
    async stop() {
      stopping.abort();
      await following;
    },
  };
}
