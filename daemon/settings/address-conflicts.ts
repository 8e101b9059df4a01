// Checks the addresses that nodes would claim because of a setting: --api-address and --load-balancer-pool.

import { networkInterfaces } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { externalIpsOf, internalIpsOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { noHostRanges } from '../config/checks/network.ts';
import { type Config, kebab } from '../config/options.ts';
import { AddressPool } from '../lib/address-pool.ts';
import { hostOf } from '../lib/host-port.ts';
import { cidrOfAddress, cidrsContain } from '../lib/ip.ts';
import type { Store } from '../store/store.ts';
import type { SettingsRecord } from './settings-record.ts';

const claiming = ['apiAddress', 'loadBalancerPool'] as const;

interface NodeAddress {
  readonly node: string;
  readonly address: string;
}

/** Reads the store, because settings change without the API. An encrypted Node is left to the checks at run time. */
async function nodeAddresses(store: Store): Promise<NodeAddress[]> {
  // `0` follows `/`.
  const { kvs } = await store.range({
    key: Buffer.from('/registry/minions/'),
    rangeEnd: Buffer.from('/registry/minions0'),
  });
  return kvs
    .filter(({ value }) => value.toString('latin1', 0, 1) === '{')
    .map(({ value }) => JSON.parse(value.toString()) as Node)
    .flatMap((node) =>
      [...internalIpsOf(node), ...externalIpsOf(node)].map((address) => ({ node: node.metadata.name ?? '', address })),
    );
}

/** A server need not have a Node. */
async function serverAddresses(store: Store): Promise<NodeAddress[]> {
  return (await store.members()).flatMap(({ name, peerUrls }) =>
    peerUrls.map((url) => ({ node: name, address: hostOf(url) })),
  );
}

function rangeConflict(claimed: AddressPool, { podCidr, serviceCidr, nodeIp }: Config): string | undefined {
  const unusable = noHostRanges.flatMap((range) => claimed.endsWithin(range))[0];
  if (unusable !== undefined) return `${unusable} cannot be a host's address`;
  // The nodes' own subnet may lie in one of the cluster's ranges.
  const subnets = Object.values(networkInterfaces())
    .flatMap((link) => link ?? [])
    .flatMap(({ address, cidr }) => (address === nodeIp && cidr !== null ? [cidr] : []));
  for (const [owners, ranges] of Object.entries({ pods: podCidr, Services: serviceCidr }))
    for (const range of ranges.split(',')) {
      const address = claimed.endsWithin(range).find((each) => !cidrsContain(subnets, each));
      if (address !== undefined) return `${address} is in the range of ${owners}, ${range}`;
    }
  return undefined;
}

/**
 * Returns why `after` must not replace `before`. Only new values count, so that one that is stored blocks neither a start nor
 * another change. `config`: this server's, with `after`.
 */
export async function addressConflict(
  store: Store,
  config: Config,
  before: SettingsRecord | undefined,
  after: SettingsRecord,
): Promise<string | undefined> {
  for (const name of claiming) {
    const setting = after.settings[name];
    if (setting === undefined || isDeepStrictEqual(setting.value, before?.settings[name]?.value)) continue;
    const isFlag = setting.origin !== 'command';
    const ofNodes = await nodeAddresses(store);
    // A cluster that stores its settings for the first time has run with this value.
    if (isFlag && ofNodes.length > 0 && (before?.unsettled.includes(name) ?? true)) continue;
    const claimed = new AddressPool(
      name === 'apiAddress' ? [cidrOfAddress(setting.value as string)] : (setting.value as string[]),
    );
    // A server's flag may name its own external address, or give Services its own.
    const taken = [...ofNodes, ...(await serverAddresses(store))].find(
      ({ node, address }) => claimed.includes(address) && !(isFlag && node === config.nodeName),
    );
    const conflict =
      taken === undefined
        ? rangeConflict(claimed, config)
        : `${taken.address} is the address of the node ${taken.node}`;
    if (conflict !== undefined) return `--${kebab(name)}: ${conflict}; use only free addresses of the nodes' network`;
  }
  return undefined;
}
