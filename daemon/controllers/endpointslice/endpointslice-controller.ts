import { isApiError } from '../../apimachinery/api-error.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node, Pod, Service } from '../../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointPort, EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { nodes, services } from '../../apimachinery/types/resources.ts';
import { errorMessage } from '../../lib/errors.ts';
import { replacementLookups } from '../../node-loss/pods/lookups.ts';
import type { ControllerContext } from '../controller-context.ts';
import { DeletedNamespaces } from '../namespace/deleted-namespaces.ts';
import { groupByPorts, type PortGroup, planSlices } from './desired-slices.ts';
import { failoverAnnotationOf } from './failover-annotation.ts';
import { ManagedSlices } from './managed-slices.ts';
import { type AddressType, addressTypesOf, belongsInEndpoints, endpointPortsOf, podEndpoint } from './pod-endpoint.ts';
import { hasSelector, watchServices } from './service-selection.ts';
import { sliceLabels } from './slice-labels.ts';
import { addZoneHints, hasTopologyMode, trafficSourceOf } from './topology-hints.ts';
import { formatTriggerTime, TriggerTimes } from './trigger-time.ts';

const managedBy = 'endpointslice-controller.k8s.io';

export function startEndpointSliceController(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('services', workers, reconcile);
  const sources = watchServices(context, (key) => queue.addBatched(key));
  const deletedNamespaces = new DeletedNamespaces(context);
  const triggerTimes = new TriggerTimes();
  const slices = new ManagedSlices(context, managedBy, queue);
  const lookups = replacementLookups(context);
  /** Services whose hints depend on all nodes. */
  const topologyAware = new Set<string>();
  const zonesChanged = (): void => {
    for (const key of topologyAware) queue.addBatched(key);
  };
  const nodeInformer = context.watch(nodes, {
    onAdd: (node) => {
      nodeChanged(node.metadata.name);
      zonesChanged();
    },
    onDelete: zonesChanged,
    onUpdate: (node, old) => {
      if (topologyAware.size > 0 && !equalJson(trafficSourceOf(node), trafficSourceOf(old))) zonesChanged();
      const zone = 'topology.kubernetes.io/zone';
      if (node.metadata.labels?.[zone] !== old.metadata.labels?.[zone]) nodeChanged(node.metadata.name);
    },
  });

  /** The zone of its endpoints may have changed, or become known. */
  function nodeChanged(name: string | undefined): void {
    sources.queueServicesOn(name ?? '');
  }

  async function reconcile(key: string): Promise<void> {
    const existing = slices.of(key);
    if (existing === undefined) return queue.addRateLimited(key);
    const service = sources.services.lister.get(key);
    if (service !== undefined && hasTopologyMode(service)) topologyAware.add(key);
    else if (topologyAware.delete(key) && service !== undefined && hasHints(existing))
      context.event(
        services,
        service,
        'Warning',
        'TopologyAwareHintsDisabled',
        'Topology Aware Hints has been disabled',
      );
    if (service === undefined) return triggerTimes.forget(key);
    if (service.spec?.type === 'ExternalName' || !hasSelector(service)) return;
    if (existing.length === 0 && deletedNamespaces.postpone(queue, key, service.metadata.namespace)) return;
    const members = sources.podsOf(service);
    try {
      await syncSlices(key, service, members, existing, triggerTimes.observe(key, service, members));
    } catch (error) {
      if (!isApiError(error, 'Conflict') && !isApiError(error, 'NotFound')) reportFailure(service, errorMessage(error));
      throw error;
    }
  }

  function reportFailure(service: Service, cause: string): void {
    const message = `Error updating Endpoint Slices for Service ${keyOf(service)}: ${cause}`;
    context.event(services, service, 'Warning', 'FailedToUpdateEndpointSlices', message);
  }

  async function syncSlices(
    key: string,
    service: Service,
    members: readonly Pod[],
    existing: readonly EndpointSlice[],
    trigger: number | undefined,
  ): Promise<void> {
    const types = addressTypesOf(service);
    const foreign = existing.filter((slice) => !types.includes(slice.addressType as AddressType));
    await slices.delete(key, foreign);
    const triggerTime = trigger === undefined ? undefined : formatTriggerTime(trigger);
    const fastFailover = failoverAnnotationOf(members, lookups, context.settings.fastFailover);
    const labels = sliceLabels(service, managedBy);
    const template = { owner: service, ownerResource: services, labels, triggerTime, fastFailover };
    for (const type of types) {
      const owned = existing.filter((slice) => slice.addressType === type);
      const groups = groupByPorts(endpointsOf(service, members, type));
      if (hasTopologyMode(service)) hintZones(context, nodeInformer.lister.list(), service, type, groups, owned);
      await slices.write(key, { ...template, addressType: type }, owned, planSlices(owned, groups));
    }
  }

  function* endpointsOf(
    service: Service,
    members: readonly Pod[],
    type: AddressType,
  ): Iterable<{ ports: EndpointPort[]; endpoint: Endpoint }> {
    for (const pod of members) {
      if (!belongsInEndpoints(pod, true)) continue;
      const node = nodeInformer.lister.get(pod.spec?.nodeName ?? '');
      // A node that is gone takes its pods out of service, unless the Service wants them ready or not.
      if (node === undefined && service.spec?.publishNotReadyAddresses !== true) {
        reportFailure(service, `skipping Pod ${pod.metadata.name}: Node ${pod.spec?.nodeName ?? ''} Not Found`);
        continue;
      }
      const endpoint = podEndpoint(pod, node, service, type);
      if (endpoint !== undefined) yield { ports: endpointPortsOf(service, pod), endpoint };
    }
  }
}

function hintZones(
  context: ControllerContext,
  allNodes: readonly Node[],
  service: Service,
  type: AddressType,
  groups: PortGroup[],
  existing: EndpointSlice[],
): void {
  const problem = addZoneHints(
    groups.flatMap(({ endpoints }) => endpoints),
    allNodes,
  );
  if (problem !== undefined)
    context.event(services, service, 'Warning', 'TopologyAwareHintsDisabled', `${problem}, addressType: ${type}`);
  else if (!hasHints(existing)) {
    const message = `Topology Aware Hints has been enabled, addressType: ${type}`;
    context.event(services, service, 'Normal', 'TopologyAwareHintsEnabled', message);
  }
}

function hasHints(slices: readonly EndpointSlice[]): boolean {
  return slices.some(({ endpoints }) => endpoints?.some(({ hints }) => hints !== undefined));
}
