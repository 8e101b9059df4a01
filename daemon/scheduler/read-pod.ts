import { unlessNotFound } from '../apimachinery/api-error.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { pods } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';

/** Reads the pod from the API. Returns undefined if it is gone, or another pod has its name. */
export async function readPod(client: ApiClient, { metadata }: Pod): Promise<Pod | undefined> {
  const { namespace = '', name = '', uid } = metadata;
  const pod = await unlessNotFound(client.get(pods, { namespace, name }));
  return pod?.metadata.uid === uid ? pod : undefined;
}
