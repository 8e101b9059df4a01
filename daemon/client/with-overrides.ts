import type { ApiClient } from './api-client.ts';

/** Returns a client that behaves as `client` does, except for the methods in `overrides`. */
export function withOverrides(client: ApiClient, overrides: Partial<ApiClient>): ApiClient {
  return new Proxy(client, {
    get(target, name) {
      const value: unknown = Reflect.get(Object.hasOwn(overrides, name) ? overrides : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
