import { labelSelectorMatcher } from '../../../apimachinery/label-selector.ts';
import { certificatePems } from '../../../apimachinery/pem.ts';
import type { ClusterTrustBundle } from '../../../apimachinery/types/certificates-v1.ts';
import type { ClusterTrustBundleProjection, Pod } from '../../../apimachinery/types/core-v1.ts';
import { clustertrustbundles } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Informer, SharedInformers } from '../../../client/informer.ts';
import { createSharedInformers } from '../../../client/shared-informers.ts';
import { unlessAborted, within } from '../../../lib/bounded-wait.ts';
import type { Logger } from '../../../lib/logger.ts';
import { inBackground } from '../../../lib/uncaught-errors.ts';
import { uidOf } from '../../container/labels.ts';

const firstListMs = 5000;

export interface TrustBundlesOptions {
  readonly client: ApiClient;
  readonly logger: Logger;
  /** Called when a bundle of this pod has changed, appeared or gone. */
  readonly onChange: (uid: string) => void;
}

interface Watch {
  readonly informers: SharedInformers;
  readonly informer: Informer<ClusterTrustBundle>;
  /** Resolves after the first list, or when that is overdue. */
  readonly listed: Promise<unknown>;
}

const selects = (
  { name, signerName, labelSelector }: ClusterTrustBundleProjection,
  { metadata, spec }: ClusterTrustBundle,
): boolean =>
  name === undefined
    ? signerName === spec.signerName && labelSelectorMatcher(labelSelector).matches(metadata.labels)
    : name === metadata.name;

const uses = ({ spec }: Pod, bundle: ClusterTrustBundle): boolean =>
  (spec.volumes ?? []).some(({ projected }) =>
    projected?.sources?.some(({ clusterTrustBundle }) => clusterTrustBundle && selects(clusterTrustBundle, bundle)),
  );

/** The cluster's trust bundles, watched while a pod of this node projects one. The informer also puts them into the checkpoint. */
export class TrustBundles {
  readonly #options: TrustBundlesOptions;
  /** By their uid. */
  readonly #pods = new Map<string, Pod>();
  /** Each version of a bundle is another object, so no entry can be stale. */
  readonly #anchors = new WeakMap<ClusterTrustBundle, readonly string[]>();
  #watch: Watch | undefined;
  #isStopped = false;

  constructor(options: TrustBundlesOptions) {
    this.#options = options;
  }

  /** Returns the projection's file: each certificate once, in the order of the bundles' names. */
  async read(pod: Pod, projection: ClusterTrustBundleProjection, signal?: AbortSignal): Promise<string> {
    if (this.#isStopped) throw new Error('the kubelet is stopping');
    this.#pods.set(uidOf(pod), pod);
    this.#watch ??= this.#startWatch();
    const { informer, listed } = this.#watch;
    await (signal === undefined ? listed : unlessAborted(listed, signal));
    if (!informer.hasSynced()) throw new Error('ClusterTrustBundle informer has not yet synced');

    const { name, signerName = '', optional } = projection;
    const candidates = name === undefined ? informer.lister.byIndex('signer', signerName) : [informer.lister.get(name)];
    const bundles = candidates.flatMap((bundle) => (bundle && selects(projection, bundle) ? bundle : []));
    if (bundles.length === 0 && optional !== true) {
      throw new Error(
        name === undefined
          ? 'combination of signerName and labelSelector matched zero ClusterTrustBundles'
          : `clustertrustbundle ${JSON.stringify(name)} not found`,
      );
    }

    const anchors = bundles
      .sort((a, b) => ((a.metadata.name ?? '') < (b.metadata.name ?? '') ? -1 : 1))
      .flatMap((bundle) => this.#anchors.getOrInsertComputed(bundle, () => certificatePems(bundle.spec.trustBundle)));
    return [...new Set(anchors)].join('');
  }

  /** The pod has ended. */
  forget(uid: string): void {
    if (this.#pods.delete(uid) && this.#pods.size === 0) inBackground(this.#options.logger, this.#stopWatch());
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#stopWatch();
  }

  #startWatch(): Watch {
    const { client, logger, onChange } = this.#options;
    const informers = createSharedInformers(client, logger);
    const informer = informers.informer(clustertrustbundles);
    const changed = (...versions: readonly ClusterTrustBundle[]): void => {
      for (const [uid, pod] of this.#pods) if (versions.some((bundle) => uses(pod, bundle))) onChange(uid);
    };
    informer.addIndex('signer', ({ spec }) => (spec.signerName ? [spec.signerName] : []));
    informer.addHandler({ onAdd: changed, onUpdate: changed, onDelete: changed });
    return { informers, informer, listed: within(firstListMs, informers.start(), { ref: false }) };
  }

  async #stopWatch(): Promise<void> {
    const watch = this.#watch;
    this.#watch = undefined;
    await watch?.informers.stop();
  }
}
