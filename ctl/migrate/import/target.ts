// The new cluster of an import. Its requests outlast an outage, since the controllers are paused until the import ends.

import { unlessNotFound } from '../../../daemon/apimachinery/api-error.ts';
import type { KubernetesObject, ObjectList } from '../../../daemon/apimachinery/resource.ts';
import type { ListOptions } from '../../../daemon/client/api-client.ts';
import type { Addressable } from '../../../daemon/client/resource-path.ts';
import { grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { apiOf, type ControlApi } from '../../client/api-client.ts';
import { retrying } from '../../client/outage.ts';
import type { ControlClient } from '../../client/services.ts';

const pageSize = 200;

export class Target {
  readonly #api: ControlApi;
  readonly #importId: string;

  constructor(client: ControlClient, importId: string) {
    this.#api = apiOf(client, { isExact: true });
    this.#importId = importId;
  }

  /** Empty if the cluster does not serve the type. */
  async list<T extends KubernetesObject>(type: Addressable<T>): Promise<T[]> {
    const items: T[] = [];
    let page: ObjectList<T> | undefined;
    do {
      page = await this.#page(type, { limit: pageSize, continue: page?.metadata.continue });
      items.push(...(page?.items ?? []));
    } while (page?.metadata.continue);
    return items;
  }

  async serves(type: Addressable): Promise<boolean> {
    return (await this.#page(type, { limit: 1 })) !== undefined;
  }

  /** Creates or replaces the object verbatim, and returns it as stored. Works only while the controllers are paused. */
  store<T extends KubernetesObject>(type: Addressable<T>, object: T): Promise<T> {
    const parameters = { import: this.#importId };
    const options = { parameters, fieldManager: 'balsactl-import', fieldValidation: 'Ignore' } as const;
    return retrying(() => this.#api.update(type, object, options), grpcStatus.aborted);
  }

  /** An ordinary merge patch, which passes admission. */
  async patch(type: Addressable, { metadata }: KubernetesObject, change: object): Promise<void> {
    const key = { namespace: metadata?.namespace, name: metadata?.name ?? '' };
    await retrying(() => this.#api.patch(type, key, change, { type: 'merge' }));
  }

  #page<T extends KubernetesObject>(type: Addressable<T>, options: ListOptions): Promise<ObjectList<T> | undefined> {
    return unlessNotFound(retrying(() => this.#api.list(type, options)));
  }
}
