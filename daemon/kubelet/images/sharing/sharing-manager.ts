// Decides when a pod's image comes from another node: if it was imported, or if its registry does not deliver.

import type { FoundImage, ImageQuery } from '../../../apimachinery/balsa/image-sharing.ts';
import type { Diagnosis } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import { statusesOf } from '../../../apimachinery/pod-containers.ts';
import type { Container, Pod } from '../../../apimachinery/types/core-v1.ts';
import { BoundedCache, cacheBytes } from '../../../lib/bounded-cache.ts';
import { endsWithin, withTimeout } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { KeyedSemaphore } from '../../../lib/semaphore.ts';
import { BackOff } from '../../back-off.ts';
import type { ConfigSource } from '../../container/environment.ts';
import { uidOf } from '../../container/labels.ts';
import { diagnosed, diagnosisIn } from '../../diagnosis/diagnosed-error.ts';
import type { KubeletEvents } from '../../events.ts';
import { isStatic } from '../../static-pods/static-mark.ts';
import { grantsOf } from '../image-access.ts';
import { type EnsuredImage, ImageError, type ImageManager, type PullOptions, policyOf } from '../image-manager.ts';
import { anyone } from '../pull-records.ts';
import { pullCredentials } from '../pull-secrets.ts';
import { fullImageName, isShipped, repositoryOf } from '../reference.ts';
import { copyImage, type ImageReceiver } from './copy-image.ts';

export interface SharingOptions extends ImageReceiver {
  readonly config: ConfigSource;
  readonly events: KubeletEvents;
  readonly logger: Logger;
}

interface Need extends PullOptions {
  readonly pod: Pod;
  readonly container: Container;
  /** The full name. */
  readonly image: string;
  readonly signal: AbortSignal;
}

/** A container whose image is here must also start while no server answers, so it waits less. */
const searchTimeoutMs = { pulled: 2000, imported: 5000, absent: 10_000 };
/** A registry whose packets are dropped fails a pull only after 30 s or more. */
const silentRegistryMs = 3000;
const copyBackOffMs = { initial: 5000, max: 60_000 };
const maxCopies = 4;
/** The pods of one rollout share the answer that a pulled image has not been imported. */
const notImportedForMs = 5000;
/** A registry that refuses the login, or lacks the image, has decided. */
const registryOutages = new Set<Diagnosis['reason'] | undefined>([
  'RegistryUnreachable',
  'PullRateLimited',
  'PullFailed',
]);

const queryOf = ({ pod: { metadata }, image }: Need): ImageQuery => ({
  pod: { namespace: metadata.namespace ?? '', name: metadata.name ?? '' },
  image,
});

/** CRI-O's ids lack the algorithm. */
const isBuild = ({ ids = [] }: FoundImage, id: string): boolean => ids.some((one) => one.endsWith(id));

export class SharingImageManager implements ImageManager {
  readonly #manager: ImageManager;
  readonly #node: SharingOptions;
  readonly #turns = new KeyedSemaphore(1);
  readonly #copies = new KeyedSemaphore(maxCopies);
  readonly #backOff = new BackOff(copyBackOffMs.initial, copyBackOffMs.max);
  readonly #lastFailures = new BoundedCache<string>(cacheBytes.small);
  readonly #notImportedUntil = new BoundedCache<number>(cacheBytes.small);

  constructor(manager: ImageManager, node: SharingOptions) {
    this.#manager = manager;
    this.#node = node;
  }

  async ensure(pod: Pod, container: Container, options: PullOptions = {}): Promise<EnsuredImage> {
    const image = fullImageName(container.image ?? '');
    if (image === undefined || isShipped(image) || isStatic(pod) || !(await this.#node.relay.hasOtherNodes()))
      return this.#manager.ensure(pod, container, options);

    if (await this.#hasRunWith(pod, container, image)) return this.#manager.ensure(pod, container, options);

    const need = { ...options, pod, container, image, signal: options.signal ?? new AbortController().signal };
    const imported = await this.#findMissedImport(need);
    if (imported?.ids !== undefined) {
      const asksRegistry = imported.isPartial && (await this.#node.runtime.imageStatus(image)) === undefined;
      return asksRegistry ? this.#pullOrCopyImport(need, imported) : this.#ensureImported(need, imported);
    }
    // `Always` asks for the registry's word on the tag and on the pod's login.
    if (policyOf(container, image) !== 'IfNotPresent') return this.#manager.ensure(pod, container, options);
    return this.#pullOrCopy(need);
  }

  /**
   * Whether the container has run in this pod with the build that the node still has. It then restarts as in Kubernetes.
   * Asking a server would delay that, another build might not open the data that this one wrote, and an import that no
   * node can send would keep the container down.
   */
  async #hasRunWith(pod: Pod, container: Container, image: string): Promise<boolean> {
    const used = statusesOf(pod).find(({ name }) => name === container.name)?.imageID;
    const present = used ? await this.#node.runtime.imageStatus(image) : undefined;
    return present !== undefined && [present.id, ...present.repoDigests].some((name) => name === used);
  }

  async #findMissedImport(need: Need): Promise<FoundImage | undefined> {
    const { runtime, importedImages, relay, logger } = this.#node;
    const { image, signal } = need;
    if (performance.now() < (this.#notImportedUntil.get(image) ?? 0)) return undefined;
    try {
      const present = await runtime.imageStatus(image);
      const own = present && importedImages.buildOf(image, present.id);
      const origin = own ? 'imported' : 'pulled';
      const deadline = withTimeout(signal, searchTimeoutMs[present ? origin : 'absent']);
      const pulled = present && { ids: [], importedAt: 0 };
      const found = await relay.find({ ...queryOf(need), own: own ?? pulled }, deadline);
      if (present && !own && !found.ids) this.#notImportedUntil.set(image, performance.now() + notImportedForMs, 8);
      return found;
    } catch (err) {
      signal.throwIfAborted();
      logger.warn({ err, image }, 'cannot ask a server whether an image was imported');
      return undefined;
    }
  }

  async #ensureImported(need: Need, found: FoundImage): Promise<EnsuredImage> {
    const { pod, container, image, signal } = need;
    const copied = await this.#copy(need, queryOf(need), found);
    if (typeof copied !== 'string') return copied;

    // A registry may have the same build. If it has not, the failed copy is the error to report.
    const other = await this.#manager.ensure(pod, container, need).catch(() => signal.throwIfAborted());
    if (other && isBuild(found, other.image.id)) return other;

    const finding = `${image} was imported, but no node can send that build: ${copied}`;
    const remedy = 'bring back a node that has it, or load it again with balsactl image import';
    this.#node.events.container(pod, container, 'Warning', 'Failed', `${finding}. Next: ${remedy}`);
    const error = new ImageError('ErrImagePull', finding, 2 * copyBackOffMs.initial);
    throw diagnosed(error, { reason: 'ImageNotOnNode', field: 'image', finding, remedy });
  }

  /** An import to other nodes must not take the place of the registry's image, so it is copied only if none comes. */
  async #pullOrCopyImport(need: Need, found: FoundImage): Promise<EnsuredImage> {
    const givenUp = new AbortController();
    const signal = AbortSignal.any([need.signal, givenUp.signal]);
    const pull = this.#manager.ensure(need.pod, need.container, { ...need, signal });
    if ((await this.#isRegistryDown(need, pull)) && found.sources.length > 0) givenUp.abort();
    // The pull has reported its failure as an event.
    return pull.catch(() => this.#ensureImported(need, found));
  }

  /** The registry comes first. If it stays silent, a copy runs beside the pull, and the first to succeed ends the other. */
  async #pullOrCopy(outer: Need): Promise<EnsuredImage> {
    const done = new AbortController();
    const need = { ...outer, signal: AbortSignal.any([outer.signal, done.signal]) };
    const pull = this.#manager.ensure(need.pod, need.container, need);
    let problems = '';
    const copyIfNeeded = async (): Promise<EnsuredImage> => {
      if (!(await this.#isRegistryDown(need, pull))) return pull;

      const { credentials } = await pullCredentials(need.pod, need.image, this.#node.config);
      const logins = [...credentials.flatMap(grantsOf), ...(await this.#node.nodeGrants(need.image))];
      const copied = await this.#copy(need, { ...queryOf(need), logins });
      if (typeof copied !== 'string') return copied;
      problems = copied;
      return pull;
    };

    try {
      return await Promise.any([pull, copyIfNeeded()]);
    } catch (failures) {
      const [error] = (failures as AggregateError).errors;
      const diagnosis = diagnosisIn(error);
      if (diagnosis === undefined || problems === '') throw error;
      throw diagnosed(error, { ...diagnosis, finding: `${diagnosis.finding}; no other node can send it: ${problems}` });
    } finally {
      done.abort();
    }
  }

  async #isRegistryDown({ image }: Need, pull: Promise<unknown>): Promise<boolean> {
    const began = Date.now();
    try {
      if (await endsWithin(silentRegistryMs, pull)) return false;
      if ((await this.#node.containerdStore?.hasPulledSince(repositoryOf(image), began)) === false) return true;
      await pull;
      return false;
    } catch (error) {
      return registryOutages.has(diagnosisIn(error)?.reason);
    }
  }

  /** Resolves to the image, or to the reasons why no node has sent it. Pods that want the same image take turns. */
  async #copy(need: Need, query: ImageQuery, known?: FoundImage): Promise<EnsuredImage | string> {
    const key = `${uidOf(need.pod)} ${need.image} ${known?.importedAt}`;
    if (this.#backOff.remainingSinceFailure(key) > 0) return this.#lastFailures.get(key) ?? '';
    try {
      const found = known ?? (await this.#node.relay.find(query, withTimeout(need.signal, searchTimeoutMs.absent)));
      return await this.#turns.run(need.image, need.signal, () => this.#copyUnlessPresent(need, query, found));
    } catch (error) {
      need.signal.throwIfAborted();
      const message = errorMessage(error);
      this.#backOff.next(key);
      this.#lastFailures.set(key, message, 2 * message.length);
      return message;
    }
  }

  /** Whether the copy for another pod has brought the image meanwhile, and this pod may use it. */
  async #hasArrived(image: string, id: string, found: FoundImage): Promise<boolean> {
    const { importedImages, pullRecords } = this.#node;
    if (found.importedAt !== undefined)
      return importedImages.buildOf(image, id)?.ids.some((one) => isBuild(found, one)) ?? false;
    return isBuild(found, id) || ((await pullRecords.grantsOf(id))?.includes(anyone) ?? false);
  }

  async #copyUnlessPresent(need: Need, query: ImageQuery, found: FoundImage): Promise<EnsuredImage> {
    const { runtime, events } = this.#node;
    const { pod, container, image, signal } = need;
    const earlier = await runtime.imageStatus(image);
    if (earlier !== undefined && (await this.#hasArrived(image, earlier.id, found)))
      return { image: earlier, ref: earlier.id };

    const report = (reason: string, message: string) => events.container(pod, container, 'Normal', reason, message);
    if (found.sources.length > 0) report('Pulling', `Copying image "${image}" from another node`);
    const source = await this.#copies.run('', signal, () => copyImage(this.#node, { pod, query, found, signal }));
    const copy = await runtime.imageStatus(image);
    if (copy === undefined) throw new Error('it was removed right after its copy');
    report('Pulled', `Successfully copied image "${image}" from node ${source}. Image size: ${copy.size} bytes.`);
    return { image: copy, ref: copy.id };
  }
}
