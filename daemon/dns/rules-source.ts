import type { ApiClient } from '../client/api-client.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { type CustomConfigOptions, followCustomConfig } from './custom-config.ts';
import { customRules } from './custom-rules.ts';
import { followNodeHosts } from './node-hosts.ts';

/**
 * How long new rules wait for the list of nodes. Without a wait, the nodes' names would not resolve for a moment after
 * a restart. Without a limit, `coredns-custom` would never apply if the nodes cannot be listed.
 */
const nodesTimeoutMs = 10_000;

export interface RulesSource extends Stoppable {
  /**
   * Returns the content of the DNS server's rules file, or undefined until the API has been read. Until then, the file
   * that the previous balsad process wrote stays in use.
   */
  read(): Buffer | undefined;
}

/**
 * Builds DNS rules from the ConfigMap `coredns-custom` and the nodes' names. Separate informers watch these, so that
 * the records of Services do not have to wait until the ConfigMap and the nodes have been read.
 */
export function followRules(options: CustomConfigOptions, nodesClient: ApiClient, onChange: () => void): RulesSource {
  let data: Readonly<Record<string, string>> | undefined;
  const startedAt = performance.now();
  let rules: Buffer | undefined;
  const invalidate = (): void => {
    rules = undefined;
    onChange();
  };
  const nodeHosts = followNodeHosts(nodesClient, options.logger, invalidate);
  const custom = followCustomConfig(options, (_, configMap) => {
    data = configMap?.data ?? {};
    invalidate();
  });
  return {
    read() {
      if (rules !== undefined || data === undefined) return rules;
      const nodeRules = nodeHosts.rules() ?? (performance.now() - startedAt > nodesTimeoutMs ? [] : undefined);
      rules = nodeRules && Buffer.from(customRules(data, options, nodeRules).text);
      return rules;
    },
    async stop() {
      await Promise.all([nodeHosts.stop(), custom.stop()]);
    },
  };
}
