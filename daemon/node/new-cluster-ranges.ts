import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { encryptionLockout } from '../apimachinery/balsa/network-encryption.ts';
import type { Config } from '../config/config.ts';
import { isDisabled } from '../config/parts.ts';
import { hasMarker } from '../data-directory/store-choice.ts';
import { isIpv6, nthAddress } from '../lib/ip.ts';
import { loadNetlink, type Route } from '../netlink/netlink.ts';
import { describeLockout } from '../network/overlap.ts';

/** The first node can encrypt from inside the range that it gets, unless the pods' gateway takes the address of the host's. */
export function firstNodeLockout(config: Config, routes: readonly Route[]): string | undefined {
  if (config.networkEncryption !== 'wireguard') return undefined;
  const own = config.podCidr
    .split(',')
    .filter((cidr) => !routes.some(({ gateway }) => gateway === nthAddress(cidr, 1)))
    .map((cidr) => `${nthAddress(cidr, 0)}/${isIpv6(cidr) ? 64 : config.nodeCidrMaskSize}`);
  return encryptionLockout(config.nodeIp, own, config.podCidr);
}

/** Refuses to create a cluster that would cut its host off the network. Once it exists, its ranges cannot be changed. */
export async function checkNewClusterRanges(config: Config): Promise<void> {
  const isNew = !existsSync(join(config.dataDir, 'store')) && !hasMarker(config.dataDir);
  if (!isNew || !config.role.includes('agent') || isDisabled(config, 'network')) return;
  const routes = await loadNetlink().routes();
  const lockout = describeLockout(config, routes) ?? firstNodeLockout(config, routes);
  if (lockout !== undefined) throw new Error(lockout);
}
