import type { ClusterSettings } from '../../../proto/generated/balsa/join/v1/join.ts';
import { externalAddressesOn } from '../../apimachinery/balsa/server-addresses.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import { httpsUrl } from '../../lib/host-port.ts';
import { apiServersOf } from './api-servers.ts';
import type { JoinContext } from './join-context.ts';

/** Returns the cluster's settings that a node gets when it joins, renews its certificates or checks its membership. */
export async function clusterSettings(context: JoinContext): Promise<ClusterSettings> {
  const { config, client } = context;
  const slices = await client.list(endpointslices, { namespace: 'default' });
  const own = httpsUrl(config.nodeIp, config.apiPort);
  return {
    podCidr: config.podCidr,
    nodeCidrMaskSize: config.nodeCidrMaskSize,
    serviceCidr: config.serviceCidr,
    nodePortRange: `${config.nodePortRange.from}-${config.nodePortRange.to}`,
    clusterDomain: config.clusterDomain,
    clusterDns: config.clusterDns,
    // This one answers, whatever the endpoints say.
    apiServers: [...new Set([own, ...apiServersOf(slices.items)])],
    externalAddresses: externalAddressesOn(slices.items),
    apiAddress: config.apiAddress ?? '',
    storedSettings: JSON.stringify(context.storedSettings?.() ?? {}),
    disabledParts: [...(config.disable ?? [])],
  };
}
