import { existsSync } from 'node:fs';
import { encryptionLockout, encryptionSetting } from '../../apimachinery/balsa/network-encryption.ts';
import { internalIpsOf, podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { ConfigMap } from '../../apimachinery/types/core-v1.ts';
import { configmaps, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { readEncryptionSetting } from '../../client/encryption-setting.ts';
import type { Config } from '../../config/options.ts';
import { keyFileOf } from './key.ts';

/** Only the value `none` turns encryption off: a ConfigMap that is deleted, unreadable or mistyped leaves this node as it is. */
export function isEncryptionOn(setting: ConfigMap | undefined, dataDir: string): boolean {
  const value = setting?.data?.['encryption'];
  return value === 'wireguard' || (value !== 'none' && existsSync(keyFileOf(dataDir)));
}

/** Sets the encryption of the whole cluster. Returns false if it was so already. Throws if it would cut a node off. */
export async function writeEncryptionSetting(
  client: ApiClient,
  encryption: Config['networkEncryption'],
  podCidr: string,
): Promise<boolean> {
  const data = { encryption };
  if ((await readEncryptionSetting(client)) === encryption) return false;
  if (encryption === 'wireguard') {
    const withRange = (await client.list(nodes)).items.filter((node) => podCidrsOf(node).length > 0);
    const [lockout] = withRange.flatMap((node) =>
      internalIpsOf(node).flatMap((address) => encryptionLockout(address, podCidrsOf(node), podCidr) ?? []),
    );
    if (lockout !== undefined) throw new Error(lockout);
  }
  const patch = { apiVersion: 'v1', kind: 'ConfigMap', metadata: encryptionSetting, data };
  await client.patch(configmaps, encryptionSetting, patch, { type: 'apply', fieldManager: 'balsad', force: true });
  return true;
}
