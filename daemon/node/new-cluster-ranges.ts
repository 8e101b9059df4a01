import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { encryptionLockout } from '../apimachinery/network-encryption.ts';
import { hasMarker } from '../cluster/external-etcd/store-choice.ts';
import type { Config } from '../config/config.ts';
import { isDisabled } from '../config/parts.ts';
import { loadNetlink } from '../netlink/netlink.ts';
import { describeLockout } from '../network/overlap.ts';

/** Refuses to create a cluster that would cut its host off the network. Once it exists, its ranges cannot be changed. */
export async function checkNewClusterRanges(config: Config): Promise<void> {
  const isNew = !existsSync(join(config.dataDir, 'store')) && !hasMarker(config.dataDir);
  if (!isNew || !config.role.includes('agent') || isDisabled(config, 'network')) return;
  const lockout =
    describeLockout(config, await loadNetlink().routes()) ??
    (config.networkEncryption === 'wireguard' ? encryptionLockout(config.nodeIp, [], config.podCidr) : undefined);
  if (lockout !== undefined) throw new Error(lockout);
}
