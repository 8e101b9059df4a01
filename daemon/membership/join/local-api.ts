import { join } from 'node:path';
import { writeKubeconfig } from '../../client/kubeconfig.ts';
import type { Config } from '../../config/options.ts';
import { warnOf } from '../../lib/components/health-checks.ts';
import { writeSecretFile } from '../../lib/replace-file.ts';
import type { Renewals } from '../../transport/tls/renewals.ts';
import { type ApiRelayOptions, startApiRelay } from './api-relay.ts';

/**
 * Gives this node an address of its own for the Kubernetes API, whichever servers live, and a kubeconfig, `node.kubeconfig` in
 * the data directory, that uses it as the node's user. A port that is taken costs the address, not the node.
 */
export async function startLocalApi(
  options: Omit<ApiRelayOptions, 'port'> & {
    readonly config: Pick<Config, 'apiRelayPort' | 'dataDir' | 'nodeName'>;
    readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
    readonly renewals: Renewals;
  },
): Promise<{ stop(): Promise<void> } | undefined> {
  const { config, tls, renewals, logger } = options;
  if (config.apiRelayPort === 0) return undefined;
  try {
    const relay = await startApiRelay({ ...options, port: config.apiRelayPort });
    const write = (): void =>
      writeSecretFile(
        join(config.dataDir, 'node.kubeconfig'),
        writeKubeconfig('balsa', `system:node:${config.nodeName}`, {
          server: `https://127.0.0.1:${relay.port}`,
          ca: tls.ca,
          cert: tls.cert,
          key: tls.key,
        }),
      );
    write();
    const unfollow = renewals(write);
    return {
      async stop() {
        unfollow();
        await relay.stop();
      },
    };
  } catch (error) {
    const warning = 'this node has no local address for the API; choose another --api-relay-port';
    logger.warn({ err: error }, warning);
    warnOf(logger, warning);
    return undefined;
  }
}
