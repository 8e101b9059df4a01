import { unlessNotFound } from '../apimachinery/api-error.ts';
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
  /** Returns the names of the nodes that are members of the store now. */
  readonly serverNames: () => Promise<readonly string[]>;
  readonly k3sNames?: boolean;
  readonly logger: Logger;
}): { stop(): Promise<void> } {
  const { client, nodes: informer, logger } = options;
  /** The names of the nodes to look at. */
  let due = new Set<string>();
  const settleDue = async (): Promise<void> => {
    const names = due;
    due = new Set();
    const servers = new Set(await options.serverNames());
    for (const name of names) {
      const node = informer.lister.get(name);
      if (node === undefined) continue;
      const { labels = {} } = node.metadata;
      const isServer = servers.has(name);
      const wanted = { [controlPlaneLabel]: isServer, [k3sRolesLabel]: isServer && options.k3sNames === true };
      const changes = Object.entries(wanted).filter(([label, isWanted]) => isWanted !== label in labels);
      if (changes.length === 0) continue;
      const values = changes.map(([label, isWanted]) => [label, isWanted ? '' : null]);
      const patch = { metadata: { labels: Object.fromEntries(values) } };
      await unlessNotFound(client.patch(nodes, { name }, patch, { type: 'merge' }));
    }
  };
  const settling = new Mutex();
  const settle = ({ metadata: { name = '' } }: Node): void => {
    const isAsked = due.size > 0;
    due.add(name);
    if (isAsked) return;
    settling
      .run(settleDue)
      .catch((error: unknown) => logger.warn({ err: error }, 'cannot label the control-plane nodes yet'));
  };
  const unsubscribe = informer.addHandler({ logger, onAdd: settle });
  const timer = every(everyMs, { logger }, () => informer.lister.list().forEach(settle));
  return {
    async stop() {
      unsubscribe();
      void timer.stop();
      await settling.idle();
    },
  };
}
