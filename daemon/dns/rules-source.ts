import type { ApiClient } from '../client/api-client.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { type CustomConfigOptions, followCustomConfig } from './custom-config.ts';
import { customRules } from './custom-rules.ts';
import { followNodeHosts } from './node-hosts.ts';

/** A restart must not drop the nodes' names for a moment, and nodes that cannot be read must not hold up `coredns-custom`. */
const nodesTimeoutMs = 10_000;

export interface RulesSource extends Stoppable {
  /** Undefined until the API has been read: the rules of an earlier balsad stay. */
  read(): Buffer | undefined;
}

/** Joins `coredns-custom` and the nodes' names. It has informers of its own, so that the cluster's names do not wait for it. */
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
