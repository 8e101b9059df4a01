// The new cluster, as an import reads and writes it through the control API.

import type { KubernetesObject, ObjectList } from '../../../daemon/apimachinery/resource.ts';
import { collectionPath } from '../../../daemon/rpc/resource-lookup.ts';
import { grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { PatchRequest_Type } from '../../../proto/generated/balsa/control/v1/control.ts';
import { retrying } from '../../client/outage.ts';
import { rawText } from '../../client/raw.ts';
import type { ControlClient } from '../../client/services.ts';
import { parseIfFound, patch, write } from '../../objects/objects.ts';
import { type ResourceType, resourceName } from '../export-file.ts';

export interface Target {
  /** Empty if the cluster does not serve the type. */
  list<T extends KubernetesObject>(type: ResourceType): Promise<T[]>;
  serves(type: ResourceType): Promise<boolean>;
  /** Creates or replaces the object verbatim, and returns it as stored. Works only while the controllers are paused. */
  store<T extends KubernetesObject>(type: ResourceType, object: T): Promise<T>;
  /** An ordinary merge patch, which passes admission. */
  patch(type: ResourceType, object: KubernetesObject, patch: object): Promise<void>;
}

const pageSize = 200;

export function targetOf(client: ControlClient, importId: string): Target {
  const page = <T extends KubernetesObject>(type: ResourceType, query: string): Promise<ObjectList<T> | undefined> =>
    parseIfFound(retrying(() => rawText(client, `${collectionPath(type, undefined)}?${query}`)));
  return {
    async list<T extends KubernetesObject>(type: ResourceType) {
      const items: T[] = [];
      let token = '';
      do {
        const found = await page<T>(type, `limit=${pageSize}&continue=${encodeURIComponent(token)}`);
        items.push(...(found?.items ?? []));
        token = found?.metadata.continue ?? '';
      } while (token !== '');
      return items;
    },
    serves: async (type) => (await page(type, 'limit=1')) !== undefined,
    store<T extends KubernetesObject>(type: ResourceType, object: T) {
      const { namespace = '', name = '' } = object.metadata ?? {};
      const query = `import=${importId}&fieldManager=balsactl-import&fieldValidation=Ignore`;
      const path = `${collectionPath(type, namespace)}/${encodeURIComponent(name)}?${query}`;
      return retrying(() => write(client, 'PUT', path, object), grpcStatus.aborted);
    },
    async patch(type, { metadata: { namespace = '', name = '' } = {} }, change) {
      const reference = { resource: resourceName(type), namespace, name };
      await retrying(() => patch(client, reference, { type: PatchRequest_Type.MERGE, patch: change }));
    },
  };
}
