import { unlessNotFound } from '../apimachinery/api-error.ts';
import { configmaps, secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { isUntrusted, UntrustedInputError } from './untrusted-input.ts';

/** Reads the Secrets and ConfigMaps that a HelmChart names, which are in its own namespace. */
export class References {
  readonly #client: ApiClient;
  readonly #namespace: string;

  constructor(client: ApiClient, namespace: string) {
    this.#client = client;
    this.#namespace = namespace;
  }

  async secret(field: string, name = '', isOptional = false): Promise<Map<string, Buffer>> {
    const secret =
      name === '' ? undefined : await unlessNotFound(this.#client.get(secrets, { namespace: this.#namespace, name }));
    if (secret === undefined && !isOptional) throw this.#missing(field, 'Secret', name);
    if (secret !== undefined && isUntrusted(secret.metadata))
      throw new UntrustedInputError(
        { ...secret.metadata, kind: secrets.kind, role: `which ${field} names` },
        'name another Secret',
      );
    return new Map(Object.entries(secret?.data ?? {}).map(([key, value]) => [key, Buffer.from(value, 'base64')]));
  }

  async configMapValues(field: string, name: string): Promise<string[]> {
    const configMap = await unlessNotFound(this.#client.get(configmaps, { namespace: this.#namespace, name }));
    if (configMap === undefined) throw this.#missing(field, 'ConfigMap', name);
    return Object.values(configMap.data ?? {});
  }

  #missing(field: string, kind: string, name: string): Error {
    return new Error(`${field}: there is no ${kind} "${name}" in the namespace ${this.#namespace}`);
  }
}
