import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import type { Logger } from '../../lib/logger.ts';

/** What of a pod a policy can depend on. */
const selectable = ({ metadata, spec, status }: Pod): string =>
  JSON.stringify([metadata?.labels, status?.podIPs, status?.podIP, status?.phase, spec?.nodeName]);

/** A watch of all pods of the cluster, which sends every pod's changes to this node. It runs only while there is a policy. */
export class PeerPods {
  readonly startedAt: number = performance.now();
  /** Resolves once the pods are listed, or at `stop`. */
  readonly listed: Promise<void>;
  readonly informer: Informer<Pod>;
  readonly #informers: SharedInformers;

  constructor(client: ApiClient, logger: Logger, onChange: () => void) {
    this.#informers = createSharedInformers(client, logger);
    this.informer = this.#informers.informer(pods);
    this.informer.addHandler({
      onAdd: onChange,
      onDelete: onChange,
      onUpdate: (pod, old) => {
        if (selectable(pod) !== selectable(old)) onChange();
      },
    });
    this.listed = this.#informers.start().then(onChange);
  }

  stop(): Promise<void> {
    return this.#informers.stop();
  }
}
