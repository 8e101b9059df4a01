import { isOurs, type ProxySettings, proxySettingsOf } from '../apimachinery/ingress-class.ts';
import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import type { Ingress, IngressClass } from '../apimachinery/types/networking-v1.ts';
import { configmaps, ingressclasses, ingresses } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { onChange, sameSpec } from '../haproxy/referenced-objects.ts';
import type { Logger } from '../lib/logger.ts';
import { hostRecordSelector } from './host-owners.ts';

/** Watches Ingresses and their classes and, once one is ours, the record of hosts. */
export class IngressObjects {
  readonly informers: SharedInformers;
  readonly ingresses: Informer<Ingress>;
  readonly classes: Informer<IngressClass>;
  readonly #changed: () => void;
  #record: Informer<ConfigMap> | undefined;

  /** `changed` is not called for a change of status. */
  constructor(client: ApiClient, logger: Logger, changed: () => void) {
    this.#changed = changed;
    this.informers = createSharedInformers(client, logger);
    this.ingresses = this.informers.informer(ingresses);
    this.classes = this.informers.informer(ingressclasses);
    onChange(this.ingresses, changed, sameSpec);
    onChange(this.classes, changed);
  }

  /** Returns undefined until all is read. */
  read(): { ours: Ingress[]; settings: ProxySettings; record: ConfigMap | undefined } | undefined {
    if (!this.ingresses.hasSynced() || !this.classes.hasSynced()) return undefined;
    const classes = this.classes.lister.list();
    const ours = this.ingresses.lister.list().filter((ingress) => isOurs(ingress, classes));
    if (ours.length > 0 && this.#record === undefined) {
      this.#record = this.informers.informer(configmaps, hostRecordSelector);
      onChange(this.#record, this.#changed);
      void this.informers.start().then(this.#changed);
    }
    if (this.#record?.hasSynced() === false) return undefined;
    return { ours, settings: proxySettingsOf(classes), record: this.#record?.lister.list()[0] };
  }
}
