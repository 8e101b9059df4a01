import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { formatDuration } from '../../apimachinery/duration.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { BoundedCache, cacheBytes, jsonBytes } from '../../lib/bounded-cache.ts';
import { errorMessage } from '../../lib/errors.ts';
import { KeyedSemaphore } from '../../lib/semaphore.ts';
import { BackOff } from '../back-off.ts';
import type { ConfigSource } from '../container/environment.ts';
import { uidOf } from '../container/labels.ts';
import { diagnosed, diagnosisIn } from '../diagnosis/diagnosed-error.ts';
import { diagnosePull, imageNotOnNode, invalidImageName } from '../diagnosis/image-pull.ts';
import { type KubeletEvents, waitFor } from '../events.ts';
import type { ContainerRuntime, Image, PodSandboxConfig } from '../runtime/runtime.ts';
import { imageAccess } from './image-access.ts';
import { inspectAdvice, pullHint } from './image-advice.ts';
import type { NodeCredentials } from './node-credentials.ts';
import type { PullRecords } from './pull-records.ts';
import { fullImageName, registryOf, withDefaultTag } from './reference.ts';

/** Images of this registry come with the node and are nowhere else: one that is there is used, even where the policy is to pull always. */
const localRegistry = 'balsa.local';

const backOffMs = { initial: 10_000, max: 300_000 };
/** Pulls share one disk and one link. The limit is for each registry, so one that stalls holds up only its own images. */
const pullsPerRegistry = 4;
/**
 * The most parallel pulls of one namespace from one registry. A namespace's users choose images of any size, so they
 * must leave a slot to the others.
 */
const pullsPerNamespace = 3;

export type ImageErrorReason =
  'InvalidImageName' | 'ImageInspectError' | 'ErrImageNeverPull' | 'ErrImagePull' | 'ImagePullBackOff';

/** Why a container waits for its image: reason and message of its waiting state. */
export class ImageError extends Error {
  override readonly name = 'ImageError';
  readonly reason: ImageErrorReason;
  /** When it is worth trying again, in milliseconds from now. */
  readonly retryMs: number | undefined;

  constructor(reason: ImageErrorReason, message: string, retryMs?: number) {
    super(message);
    this.reason = reason;
    this.retryMs = retryMs;
  }
}

export interface EnsuredImage {
  readonly image: Image;
  /** The image reference to create the container from. */
  readonly ref: string;
}

export interface PullOptions {
  readonly sandbox?: PodSandboxConfig;
  readonly signal?: AbortSignal | undefined;
}

export interface ImageManager {
  /**
   * Makes sure the node has the container's image, as its pull policy says. A container without a name stands for a volume of
   * the pod. Rejects with an ImageError, or with the reason of `signal`, which cancels a pull.
   */
  ensure(pod: Pod, container: Container, options?: PullOptions): Promise<EnsuredImage>;
}

const quoted = (text: string): string => JSON.stringify(text);

export const policyOf = (container: Container, image: string): string =>
  container.imagePullPolicy ?? (image.endsWith(':latest') ? 'Always' : 'IfNotPresent');

async function inspectImage(
  runtime: ContainerRuntime,
  events: KubeletEvents,
  pod: Pod,
  container: Container,
  image: string,
): Promise<Image | undefined> {
  try {
    return await runtime.imageStatus(image);
  } catch (error) {
    const message = `Failed to inspect image ${quoted(image)}: ${errorMessage(error)}`;
    events.container(pod, container, 'Warning', 'InspectFailed', message + inspectAdvice(message));
    const hint = pullHint({ image, error: message, triedLogin: false, runtimeName: 'the runtime' });
    throw diagnosed(
      new ImageError('ImageInspectError', message),
      hint.reason === 'InvalidImageName' ? { ...hint, field: 'image' } : undefined,
    );
  }
}

type Pull<Result> = (pod: Pod, container: Container, image: string, options: PullOptions) => Promise<Result>;

/** Wraps `pull` so that pulls take turns, back off after a failure, and are reported as events. */
function pacedPulls(runtime: ContainerRuntime, events: KubeletEvents, pull: Pull<string>): Pull<EnsuredImage> {
  const backOff = new BackOff(backOffMs.initial, backOffMs.max);
  const lastErrors = new BoundedCache<{ message: string; diagnosis: Diagnosis | undefined }>(cacheBytes.small);
  // Pods that want the same image take turns, and all but the first find its layers there.
  const images = new KeyedSemaphore(1);
  const registries = new KeyedSemaphore(pullsPerRegistry);
  const shares = new KeyedSemaphore(pullsPerNamespace);
  // A pull waits within its namespace first, where it holds nothing that another namespace needs.
  const inTurn = <T>(pod: Pod, image: string, signal: AbortSignal | undefined, task: () => Promise<T>): Promise<T> =>
    waitFor(events, pod, `other pulls from ${registryOf(image)} to end, before it pulls ${quoted(image)}`, (endWait) =>
      images.run(`${pod.metadata.namespace} ${image}`, signal, () =>
        shares.run(`${pod.metadata.namespace} ${registryOf(image)}`, signal, () =>
          images.run(image, signal, () =>
            registries.run(registryOf(image), signal, () => {
              endWait();
              return task();
            }),
          ),
        ),
      ),
    );

  return async (pod, container, image, options) => {
    const key = `${uidOf(pod)}_${image}`;
    const wait = backOff.remainingSinceFailure(key);
    if (wait > 0) {
      const message = `Back-off pulling image ${quoted(image)}`;
      events.container(pod, container, 'Normal', 'BackOff', message);
      const cause = lastErrors.get(key);
      const text = cause === undefined ? message : `${message}: ErrImagePull: ${cause.message}`;
      throw diagnosed(new ImageError('ImagePullBackOff', text, wait), cause?.diagnosis);
    }
    const asked = Date.now();
    return inTurn(pod, image, options.signal, async () => {
      const began = Date.now();
      events.container(pod, container, 'Normal', 'Pulling', `Pulling image ${quoted(image)}`);
      try {
        const ref = await pull(pod, container, image, options);
        const found = await inspectImage(runtime, events, pod, container, ref);
        const took = formatDuration(Date.now() - began);
        const total = formatDuration(Date.now() - asked);
        const size = found?.size ?? 0n;
        events.container(
          pod,
          container,
          'Normal',
          'Pulled',
          `Successfully pulled image ${quoted(image)} in ${took} (${total} including waiting). Image size: ${size} bytes.`,
        );
        backOff.forget(key);
        lastErrors.delete(key);
        if (found === undefined) throw new ImageError('ImageInspectError', `Failed to inspect image ${quoted(image)}`);
        return { image: found, ref };
      } catch (error) {
        options.signal?.throwIfAborted();
        backOff.next(key);
        const message = errorMessage(error);
        const last = { message, diagnosis: diagnosisIn(error) };
        lastErrors.set(key, last, jsonBytes(last));
        throw error;
      }
    });
  };
}

export function createImageManager(
  runtime: ContainerRuntime,
  config: ConfigSource,
  events: KubeletEvents,
  records: PullRecords,
  nodeCredentials: NodeCredentials = async () => ({ auths: [], problems: [] }),
  importedId: (image: string) => string | undefined = () => undefined,
  runtimeName = 'containerd',
  registriesAdvice: () => string = () => '',
): ImageManager {
  const { mayUse, attempts } = imageAccess(records, config, events, nodeCredentials);
  const pullWithBackOff = pacedPulls(runtime, events, pull);

  async function pull(
    pod: Pod,
    container: Container,
    image: string,
    { sandbox, signal }: PullOptions,
  ): Promise<string> {
    let last: unknown;
    let triedLogin = false;
    for await (const { auth, grants } of attempts(pod, image, signal)) {
      try {
        return await records.whilePulling(image, async () => {
          const ref = await runtime.pullImage(image, auth, sandbox, signal);
          const id = (await runtime.imageStatus(ref))?.id ?? ref;
          await records.grant(id, grants);
          return ref;
        });
      } catch (error) {
        signal?.throwIfAborted();
        last = error;
        triedLogin ||= auth !== undefined;
      }
    }
    const message = errorMessage(last);
    const attempt = { image, error: message, triedLogin, runtimeName };
    const diagnosis = await diagnosePull(runtime, attempt, policyOf(container, image), last);
    const advice = (diagnosis.reason === 'PullFailed' ? '' : `. Next: ${diagnosis.remedy}`) + registriesAdvice();
    events.container(pod, container, 'Warning', 'Failed', `Failed to pull image ${quoted(image)}: ${message}${advice}`);
    throw diagnosed(new ImageError('ErrImagePull', message), diagnosis);
  }

  return {
    async ensure(pod, container, options = {}) {
      const written = container.image ?? '';
      const image = withDefaultTag(written);
      if (image === undefined) {
        const why = `couldn't parse image name ${quoted(written)}: invalid reference format`;
        const message = `Failed to apply default image tag ${quoted(written)}: ${why}`;
        events.container(pod, container, 'Warning', 'InspectFailed', message);
        throw diagnosed(new ImageError('InvalidImageName', message), invalidImageName(written));
      }
      const policy = policyOf(container, image);
      const imported = importedId(image);
      // CRI-O may not take `app:1` for `docker.io/library/app:1`.
      const present = await inspectImage(runtime, events, pod, container, (imported && fullImageName(image)) || image);
      const isLocal = registryOf(image) === localRegistry || (present !== undefined && present.id === imported);
      if (present !== undefined && (isLocal || (policy !== 'Always' && (await mayUse(pod, image, present.id))))) {
        events.container(
          pod,
          container,
          'Normal',
          'Pulled',
          `Container image ${quoted(written)} already present on machine and can be accessed by the pod`,
        );
        return { image: present, ref: present.id };
      }
      if (policy === 'Never') {
        const message = `Container image ${quoted(image)} is not present with pull policy of Never`;
        const advice = 'Load it on this node with balsactl image import, or change imagePullPolicy';
        events.container(pod, container, 'Warning', 'ErrImageNeverPull', `${message}. ${advice}`);
        throw diagnosed(new ImageError('ErrImageNeverPull', message), await imageNotOnNode(runtime, image));
      }
      return pullWithBackOff(pod, container, image, options);
    },
  };
}
