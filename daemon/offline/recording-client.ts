import { isApiError } from '../apimachinery/api-error.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { TokenRequest } from '../apimachinery/types/authentication-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { StartedInformer } from '../client/informer.ts';
import { withOverrides } from '../client/with-overrides.ts';
import { collectionKey, isPodResource, objectKey, tokenKey } from './contents.ts';

export interface Recorder {
  /** Returns the function to call when the informer stops. */
  addInformer(key: string, informer: StartedInformer): () => void;
  /** `object` is undefined if the API says that it does not exist. */
  addObject(key: string, object: KubernetesObject | undefined): void;
}

/** Returns a client that behaves as `client` does, and tells `recorder` of its informers and of what it reads for pods. */
export function recordingClient(client: ApiClient, recorder: Recorder): ApiClient {
  const overrides: Partial<ApiClient> = {
    onInformer: (resource, options, informer) => recorder.addInformer(collectionKey(resource, options), informer),
    async get(resource, key, options) {
      if (!isPodResource(resource)) return client.get(resource, key, options);
      try {
        const object = await client.get(resource, key, options);
        recorder.addObject(objectKey(resource, key), object);
        return object;
      } catch (error) {
        if (isApiError(error, 'NotFound')) recorder.addObject(objectKey(resource, key), undefined);
        throw error;
      }
    },
    async createSubresource<In, Out>(...request: Parameters<typeof client.createSubresource<In, Out>>): Promise<Out> {
      const [, , subresource, body] = request;
      const response = await client.createSubresource<In, Out>(...request);
      if (subresource === 'token') recorder.addObject(tokenKey(body as TokenRequest), response as TokenRequest);
      return response;
    },
  };
  return withOverrides(client, overrides);
}
