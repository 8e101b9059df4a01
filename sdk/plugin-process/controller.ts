import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { copyJson, equalJson } from '../../daemon/apimachinery/json-value.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { controllerOf, isControlledBy, makeControllerReference } from '../../daemon/apimachinery/owner-reference.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../daemon/apimachinery/resource.ts';
import type { ApiClient } from '../../daemon/client/api-client.ts';
import { createEventRecorder } from '../../daemon/client/event-recorder.ts';
import { createWorkQueue } from '../../daemon/client/work-queue.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { runningTimeout } from '../../daemon/lib/running-timeout.ts';
import { pluginLabel } from '../../daemon/plugins/protocol.ts';
import { createInformers } from '../client.ts';
import type { Controller, ReconcileContext } from '../plugin.ts';
import { crdOf } from './manifest.ts';

export interface ControllerOptions {
  readonly name: string;
  readonly client: ApiClient;
  readonly onError: (key: string, error: unknown) => void;
  /** A call cannot be cancelled, and must not overlap the next one for its object: this has to end the process. */
  readonly onTimeout: (message: string) => void;
}

type WithStatus = KubernetesObject & { status?: unknown };

const workers = 4;
const garbageCollectorFinalizers = ['foregroundDeletion', 'orphan'];
const bookkeeping: ReadonlySet<string> = new Set(['resourceVersion', 'managedFields']);

/** Applying its objects again would work against the garbage collector. */
const isOnlyCollected = ({ metadata }: KubernetesObject): boolean =>
  metadata?.deletionTimestamp !== undefined &&
  (metadata.finalizers ?? []).every((finalizer) => garbageCollectorFinalizers.includes(finalizer));

function unlessNotFound(error: unknown): undefined {
  if (isApiError(error, 'NotFound')) return undefined;
  throw error;
}

/** Runs a plug-in's controller. Returns the function that stops it. */
export function startController(
  controller: Controller,
  { name, client, onError, onTimeout }: ControllerOptions,
): () => void {
  const { resource, owns = [], timeoutSeconds = 60 } = controller;
  const fieldManager = `plugin-${name}`;
  const stopping = new AbortController();
  const informers = createInformers(client);
  const queue = createWorkQueue(name, { baseDelayMs: 100, maxDelayMs: 300_000 });
  const recorder = createEventRecorder(client, { component: fieldManager });

  const objects = informers.informer(resource);
  objects.addHandler({
    onAdd: (object) => queue.add(keyOf(object)),
    onUpdate(object, old) {
      // The status of its own resource is the controller's output. All else in it shows in the generation.
      if (crdOf(resource) === undefined || !equalJson(object.metadata, old.metadata, bookkeeping))
        queue.add(keyOf(object));
    },
  });
  const addOwner = (object: KubernetesObject): void => {
    const owner = controllerOf(object);
    if (owner?.kind !== resource.kind) return;
    queue.add(resource.namespaced ? `${object.metadata?.namespace}/${owner.name}` : owner.name);
  };
  const caches = new Map(
    owns.map((owned) => {
      const informer = informers.informer(owned, { labelSelector: `${pluginLabel}=${name}` });
      informer.addHandler({ onAdd: addOwner, onUpdate: (_, old) => addOwner(old), onDelete: addOwner });
      return [`${owned.resource}.${owned.group}`, informer.lister];
    }),
  );

  async function apply<O extends KubernetesObject>(
    owner: KubernetesObject,
    owned: Resource<O>,
    object: KubernetesObject,
  ): Promise<O> {
    const cache = caches.get(`${owned.resource}.${owned.group}`);
    if (cache === undefined) throw new Error(`add ${owned.resource} to the controller's owns to apply them`);
    const { name: objectName = owner.metadata!.name!, namespace = owner.metadata!.namespace } = object.metadata ?? {};
    if (resource.namespaced && (!owned.namespaced || namespace !== owner.metadata!.namespace))
      throw new Error(`a ${resource.kind} can own only objects of its own namespace`);
    if (owned.namespaced && namespace === undefined) throw new Error(`the ${owned.kind} needs a metadata.namespace`);
    const key = { name: objectName, ...(owned.namespaced ? { namespace } : {}) };
    const present = cache.get(keyOf({ metadata: key })) ?? (await client.get(owned, key).catch(unlessNotFound));
    if (present !== undefined && !isControlledBy(present, owner))
      throw new Error(`the ${owned.kind} ${objectName} exists and does not belong to this ${resource.kind}`);
    const metadata = {
      ...object.metadata,
      ...key,
      labels: { ...object.metadata?.labels, [pluginLabel]: name },
      ownerReferences: [makeControllerReference(resource, owner)],
    };
    const body = { ...object, apiVersion: apiVersionOf(owned), kind: owned.kind, metadata };
    return await client.patch(owned, key, body, { type: 'apply', force: true, fieldManager });
  }

  /** The status that was written last, with the cached object that was read before: the cache lags behind the write. */
  const written = new WeakMap<KubernetesObject, unknown>();

  async function setStatus(object: WithStatus, status: unknown): Promise<void> {
    const sent = JSON.parse(JSON.stringify(status));
    if (equalJson(sent, object.status) && equalJson(sent, written.get(object) ?? sent)) return;
    const { name = '', namespace, uid } = object.metadata!;
    const patch = [
      { op: 'test', path: '/metadata/uid', value: uid },
      { op: 'add', path: '/status', value: status },
    ];
    await client.patch(resource, { name, namespace }, patch, { type: 'json', subresource: 'status', fieldManager });
    written.set(object, sent);
  }

  async function reconcile(key: string): Promise<void> {
    const object = objects.lister.get(key);
    if (object === undefined || isOnlyCollected(object)) return;
    const context: ReconcileContext<WithStatus> = {
      client,
      informers,
      signal: stopping.signal,
      apply: (owned, body) => apply(object, owned, body),
      setStatus: (status) => setStatus(object, status),
      requeueAfter(seconds) {
        if (!(seconds > 0 && seconds <= 86_400))
          throw new RangeError('requeueAfter takes more than 0 and up to 86400 seconds');
        queue.addAfter(key, seconds * 1000);
      },
    };
    const cancel = runningTimeout(timeoutSeconds * 1000, () =>
      onTimeout(`reconcile of ${key} took more than ${timeoutSeconds} s`),
    );
    try {
      await controller.reconcile(copyJson(object), context);
    } catch (error) {
      if (stopping.signal.aborted) return;
      // A conflict, or an object that has just been deleted, only says that the cache was behind.
      const isStale = (isApiError(error, 'Conflict') || isApiError(error, 'NotFound')) && queue.failures(key) < 2;
      if (!isStale) {
        onError(key, error);
        recorder.event(
          { ...object, apiVersion: apiVersionOf(resource), kind: resource.kind },
          'Warning',
          'ReconcileFailed',
          errorMessage(error).slice(0, 1024),
        );
      }
      throw error;
    } finally {
      cancel();
    }
  }

  void informers.start().then(() => queue.run(reconcile, workers));
  return () => {
    stopping.abort();
    void queue.shutDown();
    void informers.stop();
  };
}
