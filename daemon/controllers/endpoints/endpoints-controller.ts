import { isApiError, isTooLate, unlessNotFound } from '../../apimachinery/api-error.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf, splitKey } from '../../apimachinery/object-key.ts';
import type { Endpoints, Service } from '../../apimachinery/types/core-v1.ts';
import { endpoints, services } from '../../apimachinery/types/resources.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { isHeadless } from '../endpointslice/pod-endpoint.ts';
import { hasSelector, watchServices } from '../endpointslice/service-selection.ts';
import { headlessLabel } from '../endpointslice/slice-labels.ts';
import { formatTriggerTime, TriggerTimes, triggerTimeAnnotation } from '../endpointslice/trigger-time.ts';
import { DeletedNamespaces } from '../namespace/deleted-namespaces.ts';
import { endpointSubsets } from './endpoint-subsets.ts';

const managedByLabel = 'endpoints.kubernetes.io/managed-by';
const managedBy = 'endpoint-controller';
const overCapacityAnnotation = 'endpoints.kubernetes.io/over-capacity';
/** On Endpoints that are really locks of leader elections, which no Service explains. */
const leaderAnnotation = 'control-plane.alpha.kubernetes.io/leader';
/** Longer than for EndpointSlices, which are what routes traffic. */
const batchMs = 3000;

/** Keeps the Endpoints object of each Service with a selector: the older form of EndpointSlices. */
export function startEndpointsController(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('endpoint', workers, reconcile);
  const sources = watchServices(context, (key) => queue.addBatched(key, batchMs));
  const deletedNamespaces = new DeletedNamespaces(context);
  const triggerTimes = new TriggerTimes();
  /** Endpoints that this controller has asked for, and not yet seen. */
  const creating = new Set<string>();
  // The last reconcile may have compared with a cache that lacked this change.
  const changed = (object: Endpoints): void => {
    if (sources.services.lister.get(keyOf(object)) !== undefined) queue.addBatched(keyOf(object), batchMs);
  };
  const informer = context.watch(endpoints, {
    onAdd: (object) => {
      // The Service may have been deleted while its Endpoints object was being created.
      if (creating.delete(keyOf(object))) queue.addBatched(keyOf(object), batchMs);
      else changed(object);
    },
    onUpdate: (object, old) => {
      if (!equalJson(object.subsets, old.subsets) || !equalJson(object.metadata.labels, old.metadata.labels))
        changed(object);
    },
    onDelete: (object) => queue.add(keyOf(object)),
  });
  // Once at the start, removes the Endpoints of Services that were deleted while no controller ran. Later Endpoints
  // without a Service are left alone.
  const leftovers = context.reconciler('endpoint_leftovers', 1, async () => {
    for (const object of informer.lister.list()) queue.add(keyOf(object));
  });
  leftovers.add('all');

  async function reconcile(key: string): Promise<void> {
    const service = sources.services.lister.get(key);
    if (service === undefined) {
      triggerTimes.forget(key);
      await removeLeftover(key);
      return;
    }
    if (service.spec?.type === 'ExternalName' || !hasSelector(service)) return;
    const current = informer.lister.get(key);
    if (current === undefined && deletedNamespaces.postpone(queue, key, service.metadata.namespace)) return;
    const members = sources.podsOf(service);
    const trigger = triggerTimes.observe(key, service, members);
    const { subsets, truncated } = endpointSubsets(service, members);
    const wanted = desired(service, current, subsets, truncated);
    if (current !== undefined && sameEndpoints(current, wanted)) return;
    try {
      await write(current, withTrigger(wanted, trigger));
    } catch (error) {
      if (isNamespaceTerminating(error)) return;
      const what = current === undefined ? 'create endpoint for service' : 'update endpoint';
      const message = `Failed to ${what} ${key}: ${errorMessage(error)}`;
      const subject = current ?? wanted;
      const reason = current === undefined ? 'FailedToCreateEndpoint' : 'FailedToUpdateEndpoint';
      if (!isTooLate(error) && !isApiError(error, 'AlreadyExists'))
        context.event(endpoints, subject, 'Warning', reason, message);
      throw error;
    }
  }

  async function write(current: Endpoints | undefined, wanted: Endpoints): Promise<void> {
    if (current !== undefined) return void (await context.client.update(endpoints, wanted));
    creating.add(keyOf(wanted));
    await context.client.create(endpoints, wanted).catch((error: unknown) => {
      if (isApiError(error, 'Forbidden') || isApiError(error, 'Invalid')) creating.delete(keyOf(wanted));
      throw error;
    });
  }

  async function removeLeftover(key: string): Promise<void> {
    const leftover = informer.lister.get(key);
    if (leftover === undefined || leftover.metadata.annotations?.[leaderAnnotation] !== undefined) return;
    // Asked for once more: the cache of services may be behind that of endpoints.
    if ((await unlessNotFound(context.client.get(services, splitKey(key)))) !== undefined) return;
    const preconditions = { uid: leftover.metadata.uid };
    await context.client.delete(endpoints, splitKey(key), { preconditions }).catch((failure: unknown) => {
      if (!isTooLate(failure)) throw failure;
    });
  }
}

function desired(
  service: Service,
  current: Endpoints | undefined,
  subsets: Endpoints['subsets'],
  truncated: boolean,
): Endpoints {
  const { name, namespace } = service.metadata;
  const { [overCapacityAnnotation]: _old, ...annotations } = current?.metadata.annotations ?? {};
  const { [headlessLabel]: _headless, ...labels } = service.metadata.labels ?? {};
  return {
    apiVersion: 'v1',
    kind: 'Endpoints',
    ...current,
    metadata: {
      ...current?.metadata,
      ...(name === undefined ? {} : { name }),
      ...(namespace === undefined ? {} : { namespace }),
      labels: { ...labels, [managedByLabel]: managedBy, ...(isHeadless(service) ? { [headlessLabel]: '' } : {}) },
      annotations: truncated ? { ...annotations, [overCapacityAnnotation]: 'truncated' } : annotations,
    },
    ...(subsets === undefined || subsets.length === 0 ? { subsets: [] } : { subsets }),
  };
}

/** Compares Endpoints regardless of the order of their subsets. `b` must have no duplicate subsets. */
function sameEndpoints(a: Endpoints, b: Endpoints): boolean {
  const [has, wanted] = [a.subsets ?? [], b.subsets ?? []];
  return (
    equalJson(a.metadata.labels ?? {}, b.metadata.labels ?? {}) &&
    a.metadata.annotations?.[overCapacityAnnotation] === b.metadata.annotations?.[overCapacityAnnotation] &&
    has.length === wanted.length &&
    wanted.every((subset) => has.some((other) => equalJson(subset, other)))
  );
}

function withTrigger(object: Endpoints, trigger: number | undefined): Endpoints {
  const { [triggerTimeAnnotation]: _old, ...annotations } = object.metadata.annotations ?? {};
  const all =
    trigger === undefined ? annotations : { ...annotations, [triggerTimeAnnotation]: formatTriggerTime(trigger) };
  const { annotations: _all, ...metadata } = object.metadata;
  return { ...object, metadata: Object.keys(all).length === 0 ? metadata : { ...metadata, annotations: all } };
}
