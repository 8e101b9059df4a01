import { isDeepStrictEqual } from 'node:util';
import { isApiError } from '../apimachinery/api-error.ts';
import { type IngressNodeChoice, ingressNodeSelector } from '../apimachinery/balsa/ingress-nodes.ts';
import {
  entriesOf,
  type Gateway,
  type GatewayClass,
  gatewayControllerName,
  gatewayGroup,
  isOurGateway,
} from '../apimachinery/gateway-api.ts';
import { className } from '../apimachinery/ingress-class.ts';
import { keyOf, splitKey } from '../apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { customresourcedefinitions, nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import type { Informer } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { createWorkQueue } from '../client/work-queue.ts';
import { formatArrivals, writeHostRecord } from '../haproxy/host-record.ts';
import { MissingIngressNodes } from '../haproxy/missing-ingress-nodes.ts';
import { onChange, ReferencedObjects } from '../haproxy/referenced-objects.ts';
import { ownerKey, roundPauseMs } from '../haproxy/routing.ts';
import { type RouteStatusWriter, type ServingNode, servesTheSame, servingNodes } from '../haproxy/serving-nodes.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { type AddressContext, addressWrite, type Write } from './address-service.ts';
import { GatewayObjects, type GatewaySnapshot, gatewayResource } from './gateway-objects.ts';
import { type GatewayRouting, gatewayRouting } from './routing.ts';
import { classStatus, gatewayStatus, isOurs, listenerSetStatus, policyStatus, routeStatus } from './statuses.ts';

export interface GatewayStatusOptions extends IngressNodeChoice {
  /** Acts as `system:serviceaccount:kube-system:balsa-ingress-status`. */
  readonly client: ApiClient;
  /** The addresses that Gateways get one of. */
  readonly pool?: readonly string[];
  readonly logger: Logger;
}

type WithStatus = KubernetesObject & { status?: object };

async function isCrdGoing(client: ApiClient, { resource, group }: Resource): Promise<boolean> {
  const { items } = await client.list(customresourcedefinitions, {
    fieldSelector: `metadata.name=${resource}.${group}`,
  });
  return items.every(({ metadata }) => metadata.deletionTimestamp);
}

async function createClass(client: ApiClient, resource: Resource): Promise<void> {
  const gatewayClass = {
    apiVersion: `${gatewayGroup}/${resource.version}`,
    kind: resource.kind,
    metadata: { name: className },
    spec: { controllerName: gatewayControllerName },
  };
  try {
    await client.create(resource, gatewayClass);
  } catch (error) {
    if (isApiError(error, 'NotFound') || isApiError(error, 'AlreadyExists')) return;
    if (!isApiError(error, 'Forbidden') || !(await isCrdGoing(client, resource))) throw error;
  }
}

function* wantedStatuses(
  snapshot: GatewaySnapshot,
  routing: GatewayRouting,
  serving: readonly ServingNode[],
): Generator<[WithStatus, object]> {
  for (const one of snapshot.classes)
    if (one.spec?.controllerName === gatewayControllerName) yield [one, classStatus(one)];
  for (const state of routing.gateways) {
    yield [state.gateway, gatewayStatus(state, serving)];
    for (const set of state.sets.keys()) yield [set, listenerSetStatus(set, state, serving)];
  }
  for (const route of snapshot.routes) {
    const state = routing.routeStates.get(route);
    if (state || entriesOf(route.status?.parents).some(isOurs)) yield [route, routeStatus(route, state, serving)];
  }
  for (const policy of snapshot.policies) {
    const state = routing.policyStates.get(policy);
    if (state || entriesOf(policy.status?.ancestors).some(isOurs)) yield [policy, policyStatus(policy, state)];
  }
}

interface DueWrite {
  readonly write: Write;
  /** The Gateway whose address it is for. */
  readonly gateway?: Gateway;
}

function dueWrites(snapshot: GatewaySnapshot, routing: GatewayRouting, context: AddressContext): Map<string, DueWrite> {
  const writes = new Map<string, DueWrite>();
  for (const gateway of snapshot.gateways) {
    // A class can be absent for a moment, as while it is replaced, and DNS records point to the Gateway's address.
    if (!snapshot.classes.some(({ metadata }) => metadata.name === gateway.spec?.gatewayClassName)) continue;
    const write = addressWrite(
      gateway,
      routing.gateways.find((state) => state.gateway === gateway),
      context,
    );
    if (write) writes.set(`address of ${ownerKey(gateway)}`, { write, gateway });
  }
  const { record, arrivals } = routing;
  const routes = formatArrivals(arrivals);
  if (routes !== (record?.data?.['routes'] ?? '')) {
    writes.set('record of hosts', { write: () => writeHostRecord(context.client, record, { routes }) });
    // Without a record, an accepted route would count as one from before an upgrade.
    if (record?.data?.['routes'] === undefined) return writes;
  }
  for (const [object, status] of wantedStatuses(snapshot, routing, context.nodes)) {
    const resource = snapshot.resources.get(object.kind ?? '');
    const wanted = { ...object, status: { ...object.status, ...status } };
    if (resource === undefined || isDeepStrictEqual(object.status, wanted.status)) continue;
    writes.set(ownerKey(object), { write: () => context.client.update(resource, wanted, { subresource: 'status' }) });
  }
  return writes;
}

/** The cluster's part of Gateway API, run by the leader: keeps the GatewayClass `balsa` and the addresses, and writes all statuses. */
export function startGatewayStatus(options: GatewayStatusOptions): RouteStatusWriter {
  const { client, pool = [], logger } = options;
  const changed = (): void => loop.request();
  const objects = new GatewayObjects(client, logger, changed, true);
  const referenced = new ReferencedObjects(client, logger, changed);
  const informers = createSharedInformers(client, logger);
  const recorder = createEventRecorder(client, { component: 'balsa-ingress', logger });
  const missingNodes = new MissingIngressNodes(options, recorder);
  const queue = createWorkQueue('gateway_status', { logger });
  let nodeInformer: Informer<Node> | undefined;
  let routeCount = 0;
  let writes = new Map<string, DueWrite>();

  const sync = async (): Promise<void> => {
    const snapshot = objects.read();
    if (snapshot === undefined) return;
    if (snapshot.gateways.length > 0 && nodeInformer === undefined) {
      nodeInformer = informers.informer(nodes, ingressNodeSelector(options));
      onChange(nodeInformer, changed, servesTheSame);
      await informers.start();
    }
    const due = await referenced.read((references) => {
      // A status does not depend on endpoints.
      const routing = gatewayRouting(snapshot, { ...references, slicesOf: () => [] }, pool);
      const context = {
        client,
        references,
        nodes: servingNodes(nodeInformer?.lister.list() ?? []),
        hasPool: pool.length > 0,
      };
      routeCount = routing.routes.length;
      const gateways = routing.gateways.map(({ gateway }) => gateway);
      missingNodes.check(gateways, context.nodes);
      return dueWrites(snapshot, routing, context);
    });
    if (due === undefined) return;
    writes = due;
    for (const key of writes.keys()) if (queue.failures(key) === 0) queue.add(key);
    const classes = snapshot.resources.get('GatewayClass');
    if (classes && !snapshot.classes.some(({ metadata }) => metadata.name === className))
      await createClass(client, classes);
  };
  const loop = new SyncLoop({
    sync,
    get minInterval() {
      return roundPauseMs(routeCount);
    },
    maxInterval: 600_000,
    failure: 'cannot update Gateways',
    logger,
  });

  queue.run(async (key) => {
    const { write, gateway } = writes.get(key) ?? {};
    try {
      await write?.();
    } catch (error) {
      // The object has changed, which triggers another sync.
      if (isApiError(error, 'Conflict') || isApiError(error, 'NotFound')) return;
      if (gateway) recorder.event(gateway, 'Warning', 'AddressNotAssigned', errorMessage(error));
      throw error;
    }
  }, 4);
  changed();
  return {
    warning: () => missingNodes.warning,
    async stop() {
      await Promise.all([loop.stop(), objects.stop(), referenced.stop(), informers.stop()]);
      await queue.shutDown();
      await recorder.flush();
    },
  };
}

/** For `--disable gateway`: our Gateways lose their addresses, and wait for a controller again. */
export async function withdrawFromGateways(client: ApiClient): Promise<void> {
  const resource = gatewayResource<Gateway>('Gateway');
  const waiting = {
    status: 'Unknown',
    reason: 'Pending',
    message: 'turned off by --disable',
    lastTransitionTime: '1970-01-01T00:00:00Z',
  };
  const status = {
    addresses: null,
    listeners: null,
    conditions: ['Accepted', 'Programmed'].map((type) => ({ type, ...waiting })),
  };
  try {
    const classes = (await client.list(gatewayResource<GatewayClass>('GatewayClass'))).items;
    for (const gateway of (await client.list(resource)).items)
      if (isOurGateway(gateway, classes))
        await client.patch(resource, splitKey(keyOf(gateway)), { status }, { type: 'merge', subresource: 'status' });
  } catch (error) {
    // The CRDs are not installed.
    if (!isApiError(error, 'NotFound')) throw error;
  }
}
