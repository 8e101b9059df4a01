import { isApiError } from '../apimachinery/api-error.ts';
import type { ApiClient } from './api-client.ts';

/** `code` is the HTTP status, or `<error>` if there was no response. */
export type RequestObserver = (method: string, code: string, seconds: number) => void;

/** Returns a client that reports each request other than a watch. */
export function measuredClient(client: ApiClient, observe: RequestObserver): ApiClient {
  async function measure<T>(method: string, request: () => Promise<T>): Promise<T> {
    const began = performance.now();
    let code = method === 'POST' ? '201' : '200';
    try {
      return await request();
    } catch (error) {
      code = isApiError(error) ? String(error.code) : '<error>';
      throw error;
    } finally {
      observe(method, code, (performance.now() - began) / 1000);
    }
  }
  return {
    identity: client.identity,
    ...(client.onInformer && { onInformer: client.onInformer.bind(client) }),
    ...(client.sharedWatch && { sharedWatch: client.sharedWatch.bind(client) }),
    watch: (...args) => client.watch(...args),
    get: (...args) => measure('GET', () => client.get(...args)),
    list: (...args) => measure('GET', () => client.list(...args)),
    create: (...args) => measure('POST', () => client.create(...args)),
    update: (...args) => measure('PUT', () => client.update(...args)),
    patch: (...args) => measure('PATCH', () => client.patch(...args)),
    delete: (...args) => measure('DELETE', () => client.delete(...args)),
    deleteCollection: (...args) => measure('DELETE', () => client.deleteCollection(...args)),
    createSubresource: (...args) => measure('POST', () => client.createSubresource(...args)),
    review: (...args) => measure('POST', () => client.review(...args)),
  };
}
