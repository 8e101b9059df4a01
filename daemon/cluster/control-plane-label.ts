import { isApiError } from '../apimachinery/api-error.ts';
import { controlPlaneLabel, k3sRolesLabel } from '../apimachinery/node-roles.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer } from '../client/informer.ts';
import type { Logger } from '../lib/logger.ts';
import { Mutex } from '../lib/mutex.ts';
import { every } from '../lib/periodic.ts';

const everyMs = 10_000;

/**
 * Keeps the label of control-plane nodes on the nodes that are servers, learners too, and on no others, until stopped. Servers run
 * pods like other nodes: they get no taint. Kubelets may not set the label themselves (NodeRestriction).
 */
export function labelServers(options: {
  readonly client: ApiClient;
  readonly nodes: Informer<Node>;
  /** Of the nodes that are members of the store now. */
  readonly serverNames: () => Promise<readonly string[]>;
  readonly k3sNames?: boolean;
  readonly logger: Logger;
}): { stop(): Promise<void> } {
  const { client, nodes: informer, logger } = options;
  const settleAll = async (): Promise<void> => {
    const servers = new Set(await options.serverNames());
    for (const { metadata } of informer.lister.list()) {
      const { name = '', labels = {} } = metadata;
      const isServer = servers.has(name);
      const wanted = { [controlPlaneLabel]: isServer, [k3sRolesLabel]: isServer && options.k3sNames === true };
      const changes = Object.entries(wanted).filter(([label, isWanted]) => isWanted !== label in labels);
      if (changes.length === 0) continue;
      const values = changes.map(([label, isWanted]) => [label, isWanted ? '' : null]);
      const patch = { metadata: { labels: Object.fromEntries(values) } };
      await client.patch(nodes, { name }, patch, { type: 'merge' }).catch((error: unknown) => {
        if (!isApiError(error, 'NotFound')) throw error;
      });
    }
  };
  const settling = new Mutex();
  let isAsked = false;
  const settle = (): void => {
    if (isAsked) return;
    isAsked = true;
    settling
      .run(() => {
        isAsked = false;
        return settleAll();
      })
      .catch((error: unknown) => logger.warn({ err: error }, 'cannot label the control-plane nodes yet'));
  };
  const unsubscribe = informer.addHandler({ logger, onAdd: settle });
  const timer = every(everyMs, { logger }, settle);
  return {
    async stop() {
      unsubscribe();
      void timer.stop();
      await settling.idle();
    },
  };
}
