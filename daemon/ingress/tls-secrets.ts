import { setTimeout as delay } from 'node:timers/promises';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import type { Ingress } from '../apimachinery/types/networking-v1.ts';
import { secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { Logger } from '../lib/logger.ts';

/** A Secret that cannot be read holds up the other Ingresses this long, once. */
const firstReadTimeoutMs = 3000;

/** The TLS Secrets that Ingresses name, each watched by its name: a node may read no others. */
export class TlsSecrets {
  readonly #watches = new Map<string, { informers: SharedInformers; informer: Informer<Secret> }>();
  readonly #client: ApiClient;
  readonly #logger: Logger;
  readonly #onChange: () => void;

  constructor(client: ApiClient, logger: Logger, onChange: () => void) {
    this.#client = client;
    this.#logger = logger;
    this.#onChange = onChange;
  }

  /** By `namespace/name`. */
  get(key: string): Secret | undefined {
    return this.#watches.get(key)?.informer.lister.get(key);
  }

  /** Watches the Secrets of these Ingresses from now on, and no others. */
  async follow(ingresses: readonly Ingress[]): Promise<void> {
    const wanted = new Set<string>();
    const changes: Promise<void>[] = [];
    for (const { metadata, spec } of ingresses)
      for (const { secretName } of spec.tls ?? []) {
        // Any other name is no Secret's, and would not be a name in a selector either.
        if (!/^[a-z0-9.-]+$/.test(secretName ?? '')) continue;
        const key = `${metadata.namespace}/${secretName}`;
        wanted.add(key);
        if (!this.#watches.has(key)) changes.push(this.#watch(metadata.namespace ?? '', secretName ?? ''));
      }
    for (const [key, { informers }] of this.#watches) {
      if (wanted.has(key)) continue;
      this.#watches.delete(key);
      changes.push(informers.stop());
    }
    if (changes.length > 0)
      await Promise.race([Promise.all(changes), delay(firstReadTimeoutMs, undefined, { ref: false })]);
  }

  #watch(namespace: string, name: string): Promise<void> {
    const informers = createSharedInformers(this.#client, this.#logger);
    const fieldSelector = `metadata.name=${name},type=kubernetes.io/tls`;
    const informer = informers.informer(secrets, { namespace, fieldSelector });
    informer.addHandler({ onAdd: this.#onChange, onUpdate: this.#onChange, onDelete: this.#onChange });
    this.#watches.set(`${namespace}/${name}`, { informers, informer });
    return informers.start();
  }
}
