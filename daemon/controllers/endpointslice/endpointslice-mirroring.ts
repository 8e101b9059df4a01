import { isIPv6 } from 'node:net';
import { serviceNameLabel } from '../../apimachinery/endpoint-slices.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { EndpointAddress, EndpointSubset, Endpoints, Service } from '../../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointPort } from '../../apimachinery/types/discovery-v1.ts';
import { endpoints, services } from '../../apimachinery/types/resources.ts';
import { formatIp, parseIp } from '../../lib/ip.ts';
import type { ControllerContext } from '../controller-context.ts';
import { repackSubsets } from '../endpoints/endpoint-subsets.ts';
import { groupByPorts, planSlices } from './desired-slices.ts';
import { ManagedSlices, type SliceTemplate } from './managed-slices.ts';
import { hasSelector } from './service-selection.ts';
import { managedByLabel } from './slice-labels.ts';
import { triggerTimeAnnotation } from './trigger-time.ts';

const managedBy = 'endpointslicemirroring-controller.k8s.io';
/** The label on Endpoints that are not to be mirrored. */
const skipMirrorLabel = 'endpointslice.kubernetes.io/skip-mirror';
const leaderAnnotation = 'control-plane.alpha.kubernetes.io/leader';
const lastApplied = 'kubectl.kubernetes.io/last-applied-configuration';
/** The most addresses of one subset that are mirrored. */
const maxMirroredPerSubset = 1000;

/** Shows Endpoints that users write for Services without a selector as EndpointSlices, which is what consumers read. */
export function startEndpointSliceMirroring(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('endpoint_slice_mirroring', workers, reconcile);
  const slices = new ManagedSlices(context, managedBy, queue);
  const enqueue = <T extends Endpoints | Service>(object: T): void => queue.add(keyOf(object));
  const updated = (object: Endpoints): void => {
    const service = serviceInformer.lister.get(keyOf(object));
    if (service === undefined || !hasSelector(service)) enqueue(object);
  };
  const endpointsInformer = context.watch(endpoints, { onAdd: enqueue, onUpdate: updated, onDelete: enqueue });
  const serviceInformer = context.watch(services, { onAdd: enqueue, onUpdate: enqueue, onDelete: enqueue });

  async function reconcile(key: string): Promise<void> {
    const existing = slices.of(key);
    if (existing === undefined) return queue.addRateLimited(key);
    const source = endpointsInformer.lister.get(key);
    const service = serviceInformer.lister.get(key);
    if (source === undefined || service === undefined || hasSelector(service) || !isMirrored(source))
      return slices.delete(key, existing);
    const subsets = repackSubsets(source.subsets ?? []).map(membersOf);
    const skipped = subsets.flatMap((members) => members.splice(maxMirroredPerSubset)).length;
    if (skipped > 0) {
      const message = `${skipped} addresses were skipped: only ${maxMirroredPerSubset} of a subset are mirrored to EndpointSlices`;
      context.event(endpoints, source, 'Warning', 'TooManyAddressesToMirror', message);
    }
    for (const addressType of ['IPv4', 'IPv6'] as const) {
      const owned = existing.filter((slice) => slice.addressType === addressType);
      const members = subsets
        .flat()
        .filter(({ endpoint }) => isIPv6(endpoint.addresses[0]!) === (addressType === 'IPv6'));
      if (members.length === 0) await slices.delete(key, owned);
      else {
        const plan = planSlices(owned, groupByPorts(members), maxMirroredPerSubset);
        await slices.write(key, { ...templateOf(source), addressType }, owned, plan);
      }
    }
  }
}

function isMirrored({ metadata }: Endpoints): boolean {
  return metadata.labels?.[skipMirrorLabel] !== 'true' && metadata.annotations?.[leaderAnnotation] === undefined;
}

/** The ready ones come first. */
function membersOf(subset: EndpointSubset): { ports: EndpointPort[]; endpoint: Endpoint }[] {
  const ports = portsOf(subset);
  return [
    ...(subset.addresses ?? []).map((address) => ({ ports, endpoint: endpointOf(address, true) })),
    ...(subset.notReadyAddresses ?? []).map((address) => ({ ports, endpoint: endpointOf(address, false) })),
  ];
}

function portsOf({ ports = [] }: EndpointSubset): EndpointPort[] {
  return ports.map(({ name = '', port, protocol = 'TCP', appProtocol }) => ({
    name,
    port,
    protocol,
    ...(appProtocol === undefined ? {} : { appProtocol }),
  }));
}

function endpointOf({ ip, hostname, nodeName, targetRef }: EndpointAddress, ready: boolean): Endpoint {
  const parsed = parseIp(ip);
  return {
    addresses: [parsed === undefined ? ip : formatIp(parsed)],
    conditions: { ready },
    ...(hostname === undefined ? {} : { hostname }),
    ...(nodeName === undefined ? {} : { nodeName }),
    ...(targetRef === undefined ? {} : { targetRef }),
  };
}

function templateOf(source: Endpoints): Omit<SliceTemplate, 'addressType'> {
  const { metadata } = source;
  const { [lastApplied]: _applied, [triggerTimeAnnotation]: _trigger, ...annotations } = metadata.annotations ?? {};
  const labels = { ...metadata.labels, [serviceNameLabel]: metadata.name ?? '', [managedByLabel]: managedBy };
  return { owner: source, ownerResource: endpoints, labels, annotations };
}
