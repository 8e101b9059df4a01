import { isApiError } from '../apimachinery/api-error.ts';
import type { TokenRequest } from '../apimachinery/types/authentication-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import { objectKey, tokenKey } from './contents.ts';
import type { CheckpointWriter } from './writer.ts';

export type PodObjectsClient = Pick<ApiClient, 'get' | 'createSubresource'>;

/**
 * Reads a pod's objects and tokens from the checkpoint while no server can answer, so that a running node still restarts containers.
 * Only for setting up pods: nothing that deletes may use it.
 */
export function fallbackClient(client: ApiClient, checkpoint: Pick<CheckpointWriter, 'read'>): PodObjectsClient {
  const orRemembered = <T>(request: Promise<T>, key: string): Promise<T> =>
    request.catch((error: unknown) => {
      // On a server without a quorum, the error may be the store's own.
      if (isApiError(error) && error.code < 500) throw error;
      return checkpoint.read<T>(key) ?? Promise.reject(error);
    });
  return {
    get: (resource, key) => orRemembered(client.get(resource, key), objectKey(resource, key)),
    createSubresource: (resource, key, subresource, body) =>
      orRemembered(client.createSubresource(resource, key, subresource, body), tokenKey(body as TokenRequest)),
  };
}
