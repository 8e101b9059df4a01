import type { ApiClient } from '../daemon/client/api-client.ts';
import { createHttpsClient } from '../daemon/client/https-client.ts';
import type { SharedInformers } from '../daemon/client/informer.ts';
import { homeKubeconfigPath, listedKubeconfigs, readKubeconfig } from '../daemon/client/kubeconfig.ts';
import { createSharedInformers } from '../daemon/client/shared-informers.ts';
import { createWorkQueue as createQueue, type WorkQueue } from '../daemon/client/work-queue.ts';
import { createLogger, type Logger } from '../daemon/lib/logger.ts';

let warnings: Logger | undefined;
/** Failures that are retried go to standard error. */
const logger = (): Logger => (warnings ??= createLogger('sdk', 'warn'));

export interface Client extends ApiClient {
  /** Ends all requests and watches. */
  close(): void;
}

/** Returns a client for the current context of a kubeconfig; by default of `$KUBECONFIG`, or else `~/.kube/config`. */
export function connect(kubeconfigPath?: string): Client {
  const paths = kubeconfigPath === undefined ? (listedKubeconfigs() ?? [homeKubeconfigPath()]) : [kubeconfigPath];
  const { server, servers = [], ca, cert, key, token } = readKubeconfig(paths);
  if (token === undefined && (cert === undefined || key === undefined))
    throw new Error(
      `${paths.join(':')}: the user needs a token or a client certificate; exec and auth-provider are not supported`,
    );
  return createHttpsClient({ servers: [...new Set([server, ...servers])], tls: { ca, cert, key }, token });
}

/** Returns caches that list and watch through `client`. */
export const createInformers = (client: ApiClient): SharedInformers => createSharedInformers(client, logger());

/** Returns a queue of keys that are each handled by one worker at a time, and retried with back-off. */
export const createWorkQueue = (name: string): WorkQueue => createQueue(name, { logger: logger() });
