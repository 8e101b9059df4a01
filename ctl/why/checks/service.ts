import { findCondition, isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Pod, Service, ServicePort } from '../../../daemon/apimachinery/types/core-v1.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { asNeeded, type Cause, isTrouble, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { didYouMean, inOtherNamespaces, namesOf } from '../near-miss.ts';
import { patchCommand } from '../remedies.ts';
import { allOf, type Check, ifSound, type Walk } from '../walk.ts';
import { count, editCommand, since, some } from '../words.ts';
import { checkExternalName } from './external-name.ts';
import { checkServicePolicies } from './network-policy.ts';
import { followPods } from './pod.ts';
import { followPaths } from './pod-network.ts';
import { isKnownReady } from './pod-node.ts';
import {
  checkSelected,
  checkWithoutPods,
  checkWithoutSelector,
  hasSelector,
  selectedPods,
  slicesOf,
} from './selector.ts';
import { checkAsClient, type Endpoint } from './service-client.ts';
import { checkTargetPorts } from './target-port.ts';

function keptLocal(service: Service, active: readonly Pod[], { client }: Walk): Cause[] {
  const node = client?.spec.nodeName;
  const { internalTrafficPolicy, clusterIP } = service.spec;
  const isLocal = internalTrafficPolicy === 'Local' && clusterIP !== 'None';
  if (!node || !isLocal || active.some(({ spec }) => spec.nodeName === node)) return [];
  const summary = `its internalTrafficPolicy is Local, and it has no pod on the client's node ${node}`;
  const next = 'run one there, or let it use the pods of all nodes';
  const command = patchCommand(service, { spec: { internalTrafficPolicy: 'Cluster' } });
  return [{ ...rated('NoEndpoints'), summary, next, command }];
}

const selected: Check<Service> = (service, walk) => {
  const matching = hasSelector(service) ? selectedPods(service, walk.facts) : undefined;
  if (matching === undefined) return undefined;
  const active = matching.filter(isPodActive);
  if (active.length === 0) return checkWithoutPods(service, matching, walk);
  // Policies and broken network paths are reported for the Service, and for a pod only when that pod is the client.
  const ofPods = followPods(active, walk).filter(
    (cause) =>
      (cause.id !== 'NetworkPolicy' && cause.id !== 'PodNetworkDegraded') || (!walk.client && isTrouble(cause)),
  );
  const ofPorts = checkTargetPorts(service, active, walk);
  const mismatch = walk.facts.thorough ? checkSelected(service, ofPorts, walk) : undefined;
  return [
    ...(mismatch ? [mismatch] : ofPorts),
    ...checkServicePolicies(service, active, walk),
    ...keptLocal(service, active, walk),
    ...ofPods,
    ...followPaths(active, walk),
  ];
};

const unmanaged: Check<Service> = (service, walk) => {
  const { facts } = walk;
  if (hasSelector(service) || service.spec.type === 'ExternalName') return undefined;
  const endpoints = slicesOf(service, facts)?.flatMap((slice) => slice.endpoints ?? []);
  if (endpoints?.some(({ conditions }) => conditions?.ready !== false) ?? true)
    return checkServicePolicies(service, [], walk);
  return checkWithoutSelector(service, walk);
};

const loadBalancer: Check<Service> = (service, { facts }) => {
  const { metadata, spec, status } = service;
  if (spec.type !== 'LoadBalancer' || status?.loadBalancer?.ingress?.length) return undefined;
  const condition = findCondition(status?.conditions, 'balsa.io/NodeLoadBalancer');
  const warning = facts.events(service).find(({ reason }) => reason === 'SyncLoadBalancerFailed');
  const said = condition?.status === 'False' ? condition : warning;
  const isRefused = said !== undefined && !['Waiting', 'AnotherLoadBalancer'].includes(said.reason ?? '');
  const foreign = spec.loadBalancerClass && `nothing has served its loadBalancerClass ${spec.loadBalancerClass}`;
  return {
    ...rated(
      isRefused ? 'LoadBalancerPending/refused' : 'LoadBalancerPending',
      since(metadata.creationTimestamp, facts),
    ),
    summary: 'it has no external address',
    evidence: [said?.message ?? foreign ?? 'no load balancer has answered'],
    next: isRefused
      ? 'ask for another port or address, or free this one'
      : 'start the load balancer that should serve it, or use the type NodePort',
    command: editCommand(service),
  };
};

const asClient: Check<Service> = (service, walk) => {
  const { facts, start } = walk;
  if (!facts.isActive)
    return void facts.skip({ what: 'what a client gets', reason: 'passive', forbidden: false }, false);
  // A route makes its own requests.
  if (/^Ingress$|Route$/.test(start.kind ?? '') || (service.spec.type !== 'ExternalName' && !service.spec.clusterIP))
    return undefined;
  if (!hasSelector(service)) return checkAsClient(service, [], walk);
  const active = selectedPods(service, facts)?.filter(isPodActive);
  return active?.length ? checkAsClient(service, active, walk) : undefined;
};

export const checkService = ifSound(allOf(checkExternalName, selected, unmanaged, loadBalancer), asClient);

export function serviceState(service: Service, facts: Facts): string {
  if (service.spec.type === 'ExternalName') return `an alias of ${service.spec.externalName}`;
  const active = hasSelector(service) ? selectedPods(service, facts)?.filter(isPodActive) : undefined;
  if (active === undefined) return '';
  if (active.length === 0) return 'no endpoints';
  return `${active.filter((one) => isKnownReady(one, facts)).length} of ${count(active.length, 'pod')} ready`;
}

export interface Backend {
  readonly namespace: string | undefined;
  readonly name: string;
  readonly port: string | number | undefined;
  /** Such as `shop.example.com/api`. */
  readonly usedFor: string;
}

const portOf = ({ spec }: Service, port: Backend['port']): ServicePort | undefined =>
  spec.ports?.find((each) => (typeof port === 'string' ? each.name : each.port) === port);

/** One ready pod of a backend. */
export function backendEndpoint(backend: Backend, facts: Facts): Endpoint | undefined {
  const service = facts.get(services, backend.namespace, backend.name);
  if (!service || !hasSelector(service)) return undefined;
  const port = portOf(service, backend.port);
  const pod = selectedPods(service, facts)?.find((one) => isPodActive(one) && isKnownReady(one, facts));
  return port && pod && { service, port, pod };
}

/** Whether a backend's Service selects no pod. `checkBackend` has found that to be a fault, or else it is meant so. */
export function hasNoPods({ namespace, name }: Backend, facts: Facts): boolean {
  const service = facts.get(services, namespace, name);
  return Boolean(service && hasSelector(service) && selectedPods(service, facts)?.some(isPodActive) === false);
}

/** Checks a backend of an Ingress or a route. Only the port in use counts, and not how the Service is exposed. */
export function checkBackend(
  route: KubernetesObject,
  backend: Backend,
  { facts, follow, once }: Walk,
): readonly Cause[] {
  const { namespace, name, port, usedFor } = backend;
  const service = facts.get(services, namespace, name);
  if (service === undefined || service?.spec.type === 'ExternalName') return [];
  const found = { command: editCommand(route) } as const;
  if (service === null) {
    const summary = `its backend Service ${name} does not exist${didYouMean(name, namesOf(facts, services, namespace))}`;
    const others = inOtherNamespaces(facts, services, name);
    const next = `correct the name, or create the Service${others.length > 0 ? `; if that other one is meant, create the ${route.kind} in its namespace` : ''}`;
    return [
      {
        ...found,
        ...rated('MissingService'),
        missing: { kind: 'Service', name },
        summary,
        evidence: [`needed for ${usedFor}`, ...others],
        next,
      },
    ];
  }
  const ports = service.spec.ports ?? [];
  const used = portOf(service, port);
  // A route can have thousands of paths to one backend.
  if (used !== undefined)
    return once(`backend ${namespace}/${name}:${used.port}/${used.protocol}`, () =>
      follow({
        ...service,
        spec: { ...service.spec, type: 'ClusterIP', clusterIP: undefined, ports: [used] },
      } as Service).map((cause) => (cause.id === 'ScaledToZero' ? cause : asNeeded(cause))),
    );
  const offered = some(
    ports.map((each) => (each.name ? `${each.port} (${each.name})` : each.port)),
    8,
  );
  const isTarget = ports.some(({ targetPort }) => targetPort === port);
  const summary = `its backend Service ${name} has no port ${port}`;
  const evidence = [`the Service has: ${offered || 'none'}${isTarget ? `; ${port} is a targetPort` : ''}`];
  const next = `name one of the Service's ports in the backend's port, or correct spec.ports of service/${name}`;
  return [{ ...found, ...rated('MissingServicePort'), summary, evidence, next }];
}
