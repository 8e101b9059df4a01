import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import { configmaps } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import { inBackground } from '../lib/uncaught-errors.ts';
import { type ClusterNames, type CustomRules, customRules } from './custom-rules.ts';

const namespace = 'kube-system';
const name = 'coredns-custom';
const warningsShown = 8;

export interface CustomConfigOptions extends ClusterNames {
  readonly client: ApiClient;
  readonly logger: Logger;
}

/** Calls `onRules` once the API has said whether the ConfigMap `coredns-custom` exists, and after each change. */
export function followCustomConfig(
  options: CustomConfigOptions,
  onRules: (rules: CustomRules, configMap: ConfigMap | undefined) => void,
): Stoppable {
  const informers = createSharedInformers(options.client, options.logger);
  const informer = informers.informer(configmaps, { namespace, fieldSelector: `metadata.name=${name}` });
  const tell = (configMap?: ConfigMap): void => onRules(customRules(configMap?.data ?? {}, options), configMap);
  informer.addHandler({ onAdd: tell, onUpdate: tell, onDelete: () => tell() });
  inBackground(
    options.logger,
    informers.start().then(() => {
      // An informer that is stopped stops waiting too.
      if (informer.hasSynced() && informer.lister.size === 0) tell();
    }),
  );
  return { stop: () => informers.stop() };
}

/** Says in an event on the ConfigMap what the nodes do not honour, and on CoreDNS's own that they do not read it. Run by the leader. */
export function startCustomConfigCheck(options: CustomConfigOptions): Stoppable {
  const recorder = createEventRecorder(options.client, { component: 'balsa-dns', logger: options.logger });
  const follower = followCustomConfig(options, ({ warnings }, configMap) => {
    if (configMap === undefined || warnings.length === 0) return;
    const more = warnings.length > warningsShown ? `; and ${warnings.length - warningsShown} more` : '';
    recorder.event(
      configMap,
      'Warning',
      'UnsupportedDNSConfig',
      `${warnings.slice(0, warningsShown).join('; ')}${more}`,
    );
  });
  const informers = createSharedInformers(options.client, options.logger);
  const advice = `Balsa's DNS does not read this ConfigMap: put forward, hosts, rewrite and template into a key *.override of ${name}`;
  const warnUnread = (configMap: ConfigMap): void =>
    recorder.event(configMap, 'Warning', 'UnsupportedDNSConfig', advice);
  informers
    .informer(configmaps, { namespace, fieldSelector: 'metadata.name=coredns' })
    .addHandler({ onAdd: warnUnread, onUpdate: warnUnread });
  inBackground(options.logger, informers.start());
  return {
    async stop() {
      await Promise.all([follower.stop(), informers.stop()]);
      await recorder.flush();
    },
  };
}
