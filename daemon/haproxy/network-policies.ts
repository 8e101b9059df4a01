import { networkInterfaces } from 'node:os';
import { serviceKeyOf } from '../apimachinery/endpoint-slices.ts';
import { internalIpsOf } from '../apimachinery/node-addresses.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import { endpointslices, namespaces, networkpolicies, nodes, pods, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Logger } from '../lib/logger.ts';
import { LazyWatches } from './lazy-watches.ts';
import { type ClusterNetwork, mayReach } from './reachability.ts';
import { onChange } from './referenced-objects.ts';
import type { Problem, Route, Upstream } from './routing.ts';

export interface NetworkPoliciesOptions {
  /** Reads Services, EndpointSlices and Nodes. */
  readonly client: ApiClient;
  /** Reads NetworkPolicies, pods and namespaces. */
  readonly policyClient: ApiClient;
  readonly logger: Logger;
  readonly changed: () => void;
}

const selectable = ({ metadata, status }: Pod): string =>
  JSON.stringify([metadata.labels, status?.podIPs, status?.phase]);

const addressesOf = (node: Node): string[] => [
  ...internalIpsOf(node),
  ...(node.status?.addresses ?? []).map(({ address }) => address),
];

/** The names that a route's owner has chosen freely: an ExternalName, and the host of an authentication service. */
export const externalsOf = ({ action: { to, externalAuth } }: Route): NonNullable<Upstream['external']>[] =>
  [typeof to === 'number' ? undefined : to, externalAuth?.upstream].flatMap((upstream) => upstream?.external ?? []);

/** Holds external names to NetworkPolicies. It watches the policies only while a route has such a name, and pods only once there is a policy. */
export class NetworkPolicies {
  readonly #options: NetworkPoliciesOptions;
  readonly #watches: LazyWatches;

  constructor(options: NetworkPoliciesOptions) {
    this.#options = options;
    this.#watches = new LazyWatches(options.logger, options.changed);
  }

  /** `addresses`: those of all external names of `routes`. */
  async enforce(
    routes: readonly Route[],
    addresses: ReadonlyMap<string, readonly string[]>,
  ): Promise<{ routes: readonly Route[]; problems: Problem[] }> {
    if (addresses.size === 0) await this.#watches.unwatch();
    else if ((await this.#list(this.#options.policyClient, networkpolicies))?.length !== 0)
      return withinPolicies(routes, addresses, await this.#network());
    return { routes, problems: [] };
  }

  stop(): Promise<void> {
    return this.#watches.stop();
  }

  async #network(): Promise<ClusterNetwork | undefined> {
    const { client, policyClient } = this.#options;
    const [policies, allPods, allNamespaces, allServices, slices, allNodes] = await Promise.all([
      this.#list(policyClient, networkpolicies),
      this.#list(policyClient, pods, (a, b) => selectable(a) === selectable(b)),
      this.#list(policyClient, namespaces),
      this.#list(client, services),
      this.#list(client, endpointslices),
      this.#list(client, nodes, (a, b) => addressesOf(a).join() === addressesOf(b).join()),
    ]);
    if (!policies || !allPods || !allNamespaces || !allServices || !slices || !allNodes) return undefined;
    const labels = new Map(allNamespaces.map(({ metadata }) => [metadata.name, metadata.labels]));
    const ofHost = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
    const ofNodes = new Set([...ofHost, ...allNodes.flatMap(addressesOf)]);
    return {
      policies,
      pods: allPods,
      services: allServices,
      slicesOf: (key) => slices.filter((slice) => serviceKeyOf(slice) === key),
      labelsOf: (namespace) => labels.get(namespace) ?? {},
      isNodeAddress: (address) => ofNodes.has(address),
    };
  }

  /** Returns undefined until the objects are read. */
  #list<T extends KubernetesObject>(
    client: ApiClient,
    resource: Resource<T>,
    same?: (a: T, b: T) => boolean,
  ): Promise<readonly T[] | undefined> {
    return this.#watches.list(client, resource, (informer) => onChange(informer, this.#options.changed, same));
  }
}

/** Closes the routes whose external names lead to pods that NetworkPolicies keep from the route's namespace. */
function withinPolicies(
  all: readonly Route[],
  addresses: ReadonlyMap<string, readonly string[]>,
  network: ClusterNetwork | undefined,
): { routes: Route[]; problems: Problem[] } {
  const verdicts = new Map<string, boolean>();
  const problems: Problem[] = [];
  const routes = all.map((route) => {
    const namespace = route.owner.metadata?.namespace ?? '';
    const denied = externalsOf(route).find(({ name, port }) => {
      const key = `${namespace} ${name} ${port}`;
      if (!verdicts.has(key))
        verdicts.set(
          key,
          (addresses.get(name) ?? []).every((address) => network && mayReach(namespace, { address, port }, network)),
        );
      return !verdicts.get(key);
    });
    if (denied === undefined) return route;
    const cure = network
      ? `NetworkPolicies let a pod of namespace ${namespace} connect to ${denied.name}, port ${denied.port}`
      : 'the node has read the NetworkPolicies and what they select';
    const message = `host ${route.host.replace('+', '*')} answers 403 until ${cure}`;
    problems.push({ owner: route.owner, reason: 'DeniedByNetworkPolicy', message });
    return { ...route, action: { to: 403 } };
  });
  return { routes, problems };
}
