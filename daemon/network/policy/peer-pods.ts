import { isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import type { Logger } from '../../lib/logger.ts';

/** What of a pod a policy can depend on. */
const selectable = (pod: Pod): string =>
  JSON.stringify([pod.metadata?.labels, pod.status?.podIPs, pod.status?.podIP, isPodTerminal(pod), pod.spec?.nodeName]);

/** A sync passes over all pods, so a large cluster gathers their changes for longer: 0.5 s with 60,000 pods. */
const podsPerGatheringMs = 120;

/** A watch of all pods of the cluster; on an agent, of their network view. It runs only while there is a policy. */
export class PeerPods {
  readonly startedAt: number = performance.now();
  /** Resolves once the pods are listed, or at `stop`. */
  readonly listed: Promise<void>;
  readonly informer: Informer<Pod>;
  readonly #informers: SharedInformers;
  #gathering: NodeJS.Timeout | undefined;

  constructor(client: ApiClient, logger: Logger, onChange: () => void) {
    this.#informers = createSharedInformers(client, logger);
    this.informer = this.#informers.informer(pods);
    const gather = (): void => {
      this.#gathering ??= setTimeout(() => {
        this.#gathering = undefined;
        onChange();
      }, this.informer.lister.size / podsPerGatheringMs).unref();
    };
    this.informer.addHandler({
      onAdd: gather,
      onDelete: gather,
      onUpdate: (pod, old) => {
        if (selectable(pod) !== selectable(old)) gather();
      },
    });
    this.listed = this.#informers.start().then(onChange);
  }

  stop(): Promise<void> {
    clearTimeout(this.#gathering);
    return this.#informers.stop();
  }
}
