import { isIP } from 'node:net';
import { podCidrsOf } from '../../../daemon/apimachinery/node-addresses.ts';
import type { Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, services } from '../../../daemon/apimachinery/types/resources.ts';
import { cidrsContain } from '../../../daemon/lib/ip.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { createCommand, inTurn, patchCommand } from '../remedies.ts';
import type { Check } from '../walk.ts';
import { editCommand } from '../words.ts';
import { addressesOfName } from './host-name.ts';

/** Whether the address is a node's or a pod's. */
const isInCluster = (address: string, facts: Facts): boolean =>
  (facts.list(nodes, { quiet: true }) ?? []).some(
    (node) => cidrsContain(podCidrsOf(node), address) || node.status?.addresses?.some((one) => one.address === address),
  );

function isAddress(service: Service, address: string, facts: Facts): Cause {
  const found = {
    ...rated('ExternalName'),
    summary: `its externalName ${address} is an address, which DNS takes for a name, so pods cannot resolve it`,
  } as const;
  // The role edit may not write endpoints, because the Ingress proxy passes NetworkPolicies on its way to them.
  if (isInCluster(address, facts)) return { ...found, next: 'name the Service of that pod or node instead' };
  const { name = '' } = service.metadata;
  const slice = {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { name, labels: { 'kubernetes.io/service-name': name } },
    addressType: 'IPv4',
    endpoints: [{ addresses: [address] }],
    ports: service.spec.ports?.map(({ name, port, protocol, targetPort }) => ({
      name,
      protocol,
      port: Number(targetPort) || port,
    })),
  };
  const headless = { spec: { type: 'ClusterIP', clusterIP: 'None', externalName: null, selector: null } };
  return {
    ...found,
    next: 'if this namespace may publish that address, make it the endpoint of a headless Service',
    command: inTurn(createCommand(service, slice), patchCommand(service, headless)),
  };
}

export const checkExternalName: Check<Service> = (service, { facts, follow }) => {
  if (service.spec.type !== 'ExternalName') return undefined;
  const target = service.spec.externalName?.replace(/\.$/, '') ?? '';
  if (isIP(target)) return isAddress(service, target, facts);
  if (!facts.thorough) return undefined;
  const [name = '', namespace = service.metadata.namespace, svc = 'svc', ...domain] = target.split('.');
  const isFull = domain.join('.') === 'cluster.local';
  const meant = svc === 'svc' ? facts.get(services, namespace, name, { quiet: !isFull, optional: true }) : undefined;
  if (meant && domain.length > 0) return follow(meant);
  const found = rated('ExternalName');
  if (meant && meant.metadata.uid !== service.metadata.uid)
    return {
      ...found,
      summary: `its externalName ${target} is not a full name, and no search domain is added to an alias`,
      next: "give the full name, with your cluster's domain",
      command: patchCommand(service, { spec: { externalName: `${name}.${namespace}.svc.cluster.local` } }),
    };
  const step = { next: 'correct spec.externalName', command: editCommand(service) };
  if (isFull)
    return meant === null
      ? {
          ...found,
          missing: { kind: 'Service', name: name ?? '' },
          summary: `it is an alias of Service ${namespace}/${name}, which does not exist`,
          ...step,
        }
      : undefined;
  if (addressesOfName(target, facts)?.length !== 0) return undefined;
  return {
    ...rated('NameNotResolved'),
    summary: `its externalName ${target} does not resolve on this machine`,
    next: `unless the nodes use other name servers, create that DNS record or ${step.next}`,
  };
};
