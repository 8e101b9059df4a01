import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { copyJson, equalJson } from '../../daemon/apimachinery/json-value.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import { apiVersionOf, type KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { ApiClient } from '../../daemon/client/api-client.ts';
import { createEventRecorder } from '../../daemon/client/event-recorder.ts';
import type { SharedInformers } from '../../daemon/client/informer.ts';
import { isNamespaceTerminating } from '../../daemon/client/namespace-errors.ts';
import { createWorkQueue, type WorkQueue } from '../../daemon/client/work-queue.ts';
import { runningTimeout } from '../../daemon/lib/running-timeout.ts';
import { pluginLabel } from '../../daemon/plugins/protocol.ts';
import type { Controller, ReconcileContext } from '../plugin.ts';
import { controllerWrites, type OwnedCaches, type WithStatus } from './controller-writes.ts';
import { errorText } from './error-text.ts';
import { crdOf } from './manifest.ts';

export interface ControllerOptions {
  readonly name: string;
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  /** The object has been reconciled, or is gone. */
  readonly onDone: (key: string) => void;
  readonly onError: (key: string, error: unknown) => void;
  /** A call cannot be cancelled, and must not overlap the next one for its object: this has to end the process. */
  readonly onTimeout: (message: string) => void;
}

const workers = 4;
const garbageCollectorFinalizers = ['foregroundDeletion', 'orphan'];
const bookkeeping: ReadonlySet<string> = new Set(['resourceVersion', 'managedFields']);

/** Applying its objects again would work against the garbage collector. */
const isOnlyCollected = ({ metadata }: KubernetesObject): boolean =>
  metadata?.deletionTimestamp !== undefined &&
  (metadata.finalizers ?? []).every((finalizer) => garbageCollectorFinalizers.includes(finalizer));

function requeueDelayMs(seconds: number): number {
  if (Number.isNaN(Number(seconds))) throw new RangeError(`requeueAfter takes a number of seconds, not ${seconds}`);
  // A deadline may pass while it is computed. Without a delay, the object would be reconciled in a tight loop.
  return seconds > 0 ? seconds * 1000 : 1000;
}

/** Queues an object when it changes, or one that it owns, or one that the controller watches. */
function queueChanges(
  { resource, owns = [], watches = [] }: Controller,
  { name, informers }: ControllerOptions,
  queue: WorkQueue,
): OwnedCaches {
  const objects = informers.informer(resource);
  objects.addHandler({
    onAdd: (object) => queue.add(keyOf(object)),
    onUpdate(object, old) {
      // The status of its own resource is the controller's output. All else in it shows in the generation.
      if (crdOf(resource) === undefined || !equalJson(object.metadata, old.metadata, bookkeeping))
        queue.add(keyOf(object));
    },
    // Ends its retries and its `requeueAfter`.
    onDelete: (object) => queue.add(keyOf(object)),
  });
  const addAll = (): void => {
    for (const object of objects.lister.list()) queue.add(keyOf(object));
  };
  for (const { resource: watched, name: only, ...selection } of watches)
    informers
      .informer(watched, { ...selection, fieldSelector: only && `metadata.name=${only}` })
      .addHandler({ onAdd: addAll, onUpdate: addAll, onDelete: addAll });
  const addOwner = (object: KubernetesObject): void => {
    const owner = controllerOf(object);
    if (owner?.kind !== resource.kind) return;
    queue.add(resource.namespaced ? `${object.metadata?.namespace}/${owner.name}` : owner.name);
  };
  return new Map(
    owns.map((owned) => {
      const informer = informers.informer(owned, { labelSelector: `${pluginLabel}=${name}` });
      informer.addHandler({ onAdd: addOwner, onUpdate: (_, old) => addOwner(old), onDelete: addOwner });
      return [`${owned.resource}.${owned.group}`, informer.lister];
    }),
  );
}

/** Runs a plug-in's controller. Returns the function that stops it. */
export function startController(controller: Controller, options: ControllerOptions): () => void {
  const { name, client, informers, onDone, onError, onTimeout } = options;
  const { resource, timeoutSeconds = 60 } = controller;
  const stopping = new AbortController();
  const queue = createWorkQueue(name, { baseDelayMs: 100, maxDelayMs: 300_000 });
  const recorder = createEventRecorder(client, { component: `plugin-${name}` });
  const objects = informers.informer(resource);
  const { apply, setStatus } = controllerWrites(name, resource, client, queueChanges(controller, options, queue));

  async function reconcile(key: string): Promise<void> {
    const object = objects.lister.get(key);
    if (object === undefined || isOnlyCollected(object)) {
      queue.cancelDelayed(key);
      return onDone(key);
    }
    const context: ReconcileContext<WithStatus> = {
      client,
      informers,
      signal: stopping.signal,
      apply: (owned, body) => apply(object, owned, body),
      setStatus: (status) => setStatus(object, status),
      requeueAfter: (seconds) => queue.addAfter(key, requeueDelayMs(seconds)),
    };
    const cancel = runningTimeout(timeoutSeconds * 1000, () =>
      onTimeout(`reconcile of ${key} took more than ${timeoutSeconds} s`),
    );
    try {
      await controller.reconcile(copyJson(object), context);
      onDone(key);
    } catch (error) {
      if (stopping.signal.aborted) return;
      // A conflict, or an object that has just been deleted, only says that the cache was behind.
      const isStale = (isApiError(error, 'Conflict') || isApiError(error, 'NotFound')) && queue.failures(key) < 2;
      if (!isStale && !isNamespaceTerminating(error)) {
        onError(key, error);
        recorder.event(
          { ...object, apiVersion: apiVersionOf(resource), kind: resource.kind },
          'Warning',
          'ReconcileFailed',
          errorText(error).slice(0, 1024),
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
