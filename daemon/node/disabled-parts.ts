// Removes the rules, processes and objects of a part that `--disable` has turned off.
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { isApiError } from '../apimachinery/api-error.ts';
import { dnsServiceName, isOwnDnsService } from '../apimachinery/balsa/dns-service.ts';
import { isProxyService, proxyServiceKey } from '../apimachinery/balsa/ingress-service.ts';
import { type GatewayClass, gatewayControllerName } from '../apimachinery/gateway-api.ts';
import { className, controllerName } from '../apimachinery/ingress-class.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import {
  apiservices,
  configmaps,
  endpoints,
  ingressclasses,
  nodes,
  services,
  storageclasses,
} from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Config } from '../config/config.ts';
import { isDisabled, type Part, partNames } from '../config/parts.ts';
import { removePortSharing } from '../dns/port-sharing.ts';
import { stopResponder } from '../dns/responder.ts';
import { gatewayResource } from '../gateway/gateway-objects.ts';
import { withdrawFromGateways } from '../gateway/gateway-status.ts';
import { hostRecord } from '../haproxy/host-record.ts';
import { withdrawFromHelmCharts } from '../helm/chart-claim.ts';
import { withdrawFromIngresses } from '../ingress/ingress-status.ts';
import { isIpv6 } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { removeAnnouncedAddresses } from '../loadbalancer/address-holder.ts';
import { withdrawNodeAddresses } from '../loadbalancer/node-balancer-controller.ts';
import { loadNetlink } from '../netlink/netlink.ts';
import { removeServiceAddress, removeServiceAddressesIn } from '../netlink/service-address.ts';
import { applySysctls, forwardingSysctls } from '../netlink/sysctls.ts';
import { uplinkOf } from '../netlink/uplink.ts';
import { withdrawFromCniAddOns } from '../network/cni-add-ons.ts';
import { ownCniConfigPath } from '../network/cni-config.ts';
import { provideCniPlugins } from '../network/external-cni.ts';
import { removePodNetwork } from '../network/network.ts';
import { readNetworkRecord } from '../network/network-record.ts';
import { writeFindings } from '../network/paths/node-writer.ts';
import { removeNetworkPolicy } from '../network/policy/network-policy.ts';
import { advertisementSysctls } from '../network/router-advertisements.ts';
import { keyFileOf } from '../network/wireguard/key.ts';
import { writeReport } from '../network/wireguard/node-report.ts';
import { removeWireguardFiles } from '../network/wireguard/wireguard.ts';
import { cleanupBackends } from '../proxy/backends.ts';
import { localPathProvisioner } from '../volumes/directories/rules/volume.ts';
import { administrator } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

const onNode: Partial<Record<Part, (config: Config, logger: Logger) => Promise<unknown>>> = {
  async dns({ runDir, clusterDns, podCidr }) {
    await stopResponder(runDir);
    await removePortSharing();
    await removeServiceAddress(clusterDns);
    await removeServiceAddressesIn(podCidr.split(','));
  },
  async proxy({ runDir }, logger) {
    // kube-proxy's iptables chains have the same names as ours.
    const wasIptables = (await readNetworkRecord(runDir))?.proxyMode === 'iptables';
    await cleanupBackends(loadNetlink(), logger, wasIptables ? [] : ['iptables']);
  },
  async network(config, logger) {
    const { dataDir, podCidr, nodeIp, cniBinDir, externalCniBinDir } = config;
    if (existsSync(keyFileOf(dataDir))) logger.warn('--disable network ends the encryption of pod traffic by Balsa');
    await removePodNetwork(loadNetlink());
    await removeServiceAddressesIn(podCidr.split(','));
    removeWireguardFiles(dataDir);
    await withdrawFromCniAddOns(config);
    await rm(ownCniConfigPath(dataDir), { force: true });
    if (isIpv6(podCidr))
      applySysctls(await advertisementSysctls(loadNetlink(), await uplinkOf(loadNetlink(), [nodeIp])));
    applySysctls(forwardingSysctls(podCidr.split(',')));
    await provideCniPlugins(cniBinDir, externalCniBinDir).catch((err: unknown) =>
      logger.warn({ err }, `cannot copy the standard CNI plugins to ${externalCniBinDir}; your network may need them`),
    );
  },
  'network-policy': () => removeNetworkPolicy(loadNetlink()),
  'load-balancer': ({ loadBalancerPool, nodeIp }) => removeAnnouncedAddresses(loadBalancerPool, [nodeIp]),
};

export async function removeDisabledParts(
  _: unknown,
  { config, logger }: Pick<NodeContext, 'config' | 'logger'>,
): Promise<void> {
  for (const part of partNames) if (isDisabled(config, part)) await onNode[part]?.(config, logger);
}

/** The conditions that Balsa's pod network has left on the Node would keep it unhealthy, or tainted. */
export async function withdrawNetworkReports(
  { access }: NodeNeeds<'access'>,
  { config, logger }: NodeContext,
): Promise<void> {
  const client = access.clients.kubelet;
  try {
    const node = await client.get(nodes, { name: config.nodeName });
    await writeFindings(client, node, { routing: undefined, problem: undefined });
    await writeReport(client, node, {});
  } catch (err) {
    if (!isApiError(err, 'NotFound'))
      logger.warn({ err }, "cannot remove the pod network's conditions from the Node; a restart tries again");
  }
}

type Removal = (client: ApiClient, logger: Logger) => Promise<void>;

/** The part's replacement may have an object of the same name: only Balsa's own is deleted. */
function own<T extends KubernetesObject>(
  resource: Resource<T>,
  key: { readonly namespace?: string; readonly name: string },
  isOurs: (object: T) => boolean,
): Removal {
  return async (client, logger) => {
    try {
      const object = await client.get(resource, key);
      if (!isOurs(object)) return;
      await client.delete(resource, key, { preconditions: { resourceVersion: object.metadata?.resourceVersion } });
      logger.info({ kind: resource.kind, ...key }, 'deleted an object of a disabled part');
    } catch (error) {
      if (!isApiError(error, 'NotFound')) throw error;
    }
  };
}

const inCluster: Partial<Record<Part, Removal>> = {
  async ingress(client, logger) {
    await withdrawFromIngresses(client);
    await own(ingressclasses, { name: className }, ({ spec }) => spec?.controller === controllerName)(client, logger);
    await own(services, proxyServiceKey, isProxyService)(client, logger);
    await own(configmaps, hostRecord, () => true)(client, logger);
  },
  async gateway(client, logger) {
    await withdrawFromGateways(client);
    const isOurs = ({ spec }: GatewayClass): boolean => spec?.controllerName === gatewayControllerName;
    await own(gatewayResource<GatewayClass>('GatewayClass'), { name: className }, isOurs)(client, logger);
  },
  dns: own(services, dnsServiceName, isOwnDnsService),
  // The DNS endpoints' addresses are in Balsa's pod network.
  network: own(
    endpoints,
    dnsServiceName,
    ({ metadata, subsets }) => isOwnDnsService({ metadata }) && subsets?.[0]?.ports?.length === 1,
  ),
  'load-balancer': withdrawNodeAddresses,
  'local-path': own(storageclasses, { name: 'local-path' }, ({ provisioner }) => provisioner === localPathProvisioner),
  helm: withdrawFromHelmCharts,
  metrics: own(apiservices, { name: 'v1beta1.metrics.k8s.io' }, ({ spec }) => spec?.service === undefined),
};

export async function deleteObjectsOfDisabledParts(
  { leader, settings }: NodeNeeds<'leader' | 'settings'>,
  { config, logger }: NodeContext,
): Promise<void> {
  const client = leader.clientFor(administrator);
  const ordered = (await settings?.partsToDelete()) ?? [];
  for (const part of partNames)
    if (isDisabled(config, part) && ordered.includes(part)) await inCluster[part]?.(client, logger);
}
