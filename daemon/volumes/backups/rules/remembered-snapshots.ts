// The store remembers its last snapshots in the repository, so that a store from a disk image notices those that it has missed.
import { isApiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { ConfigMap } from '../../../apimachinery/types/core-v1.ts';
import { configmaps } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';

const key = { namespace: 'kube-system', name: 'balsa-repository-snapshots' } as const;

const operationsIn = (configMap: ConfigMap | undefined): string[] => configMap?.data?.['operations']?.split(' ') ?? [];

/** Returns the snapshots' operation IDs, newest first. */
export const rememberedSnapshots = async (client: ApiClient): Promise<string[]> =>
  operationsIn(await unlessNotFound(client.get(configmaps, key)));

export async function changeRememberedSnapshots(
  client: ApiClient,
  change: (operations: string[]) => string[],
): Promise<void> {
  for (;;) {
    const stored = await unlessNotFound(client.get(configmaps, key));
    const data = { operations: change(operationsIn(stored)).join(' ') };
    try {
      if (stored === undefined) await client.create(configmaps, { metadata: { ...key }, data });
      else await client.update(configmaps, { ...stored, data });
      return;
    } catch (error) {
      if (!isApiError(error, 'Conflict') && !isApiError(error, 'AlreadyExists')) throw error;
    }
  }
}
