import { unlessNotFound } from '../apimachinery/api-error.ts';
import { encryptionSetting } from '../apimachinery/balsa/network-encryption.ts';
import { configmaps } from '../apimachinery/types/resources.ts';
import type { ApiClient } from './api-client.ts';

/** The cluster's `--network-encryption`; undefined if it was never set. */
export async function readEncryptionSetting(client: ApiClient): Promise<string | undefined> {
  const present = await unlessNotFound(client.get(configmaps, encryptionSetting));
  return present?.data?.['encryption'];
}
