import { isDeepStrictEqual } from 'node:util';
import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { csidrivers, csinodes, nodes } from '../../apimachinery/types/resources.ts';
import type { CSIDriver, CSINode, CSINodeDriver } from '../../apimachinery/types/storage-v1.ts';
import type { ApiClient, ObjectReader } from '../../client/api-client.ts';
import { own } from '../../lib/own-keys.ts';
import { retry } from '../../lib/retry.ts';

const nodeIdAnnotation = 'csi.volume.kubernetes.io/nodeid';
const maxCount = 2_147_483_647n;
/** Milliseconds before each further attempt when somebody else has changed the object meanwhile; after the last it is an error. */
const retryMs = [10, 50, 250];

const newObject: Partial<CSINode> = { apiVersion: 'storage.k8s.io/v1', kind: 'CSINode' };

export interface DriverFacts {
  /** The node's name as the driver knows it. */
  readonly nodeId: string;
  /** Zero: the driver does not say. */
  readonly maxVolumes: bigint;
  /** Labels that say where the node is, as far as the driver's volumes go. */
  readonly topology: Readonly<Record<string, string>>;
}

/** Publishes the storage drivers on this node: the CSINode, and an annotation and labels of the Node. */
export class CsiNodeObject {
  readonly #client: ApiClient;
  readonly #nodeName: string;
  readonly #watched: ObjectReader;

  constructor(client: ApiClient, nodeName: string, watched: ObjectReader = client) {
    this.#watched = watched;
    this.#client = client;
    this.#nodeName = nodeName;
  }

  async add(driver: string, { nodeId, maxVolumes, topology }: DriverFacts): Promise<void> {
    if (nodeId === '') throw new Error('error adding CSI driver node info: nodeID must not be empty');
    const topologyKeys = Object.keys(topology).sort();
    const count = Number(maxVolumes > maxCount ? maxCount : maxVolumes);
    await this.#labelNode(driver, nodeId, topology);
    await this.write((drivers) => [
      ...drivers.filter(({ name }) => name !== driver),
      {
        name: driver,
        nodeID: nodeId,
        topologyKeys: topologyKeys.length === 0 ? null : topologyKeys,
        ...(count > 0 ? { allocatable: { count } } : {}),
      },
    ]);
  }

  async remove(driver: string): Promise<void> {
    await this.write((drivers) => drivers.filter(({ name }) => name !== driver));
    await this.#annotate((ids) => {
      delete ids[driver];
    });
  }

  /** Changes the list of drivers; makes the object when there is none. */
  async write(change: (drivers: readonly CSINodeDriver[]) => CSINodeDriver[]): Promise<void> {
    const attempt = async (): Promise<void> => {
      const old = await unlessNotFound(this.#client.get(csinodes, { name: this.#nodeName }));
      // The object of a Node that has been made again has a new owner.
      const { name = '', uid = '' } = (await this.#node()).metadata;
      const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name, uid }];
      const { metadata = { name }, spec = { drivers: [] }, ...kind } = old ?? newObject;
      const next = {
        ...kind,
        metadata: { ...metadata, ownerReferences },
        spec: { drivers: change(spec.drivers ?? []) },
      };
      if (old === undefined) await this.#client.create(csinodes, next);
      else if (!isDeepStrictEqual(next, old)) await this.#client.update(csinodes, next);
    };
    await retry(attempt, {
      intervalMs: (index) => retryMs[index]! * (1 + Math.random() / 10),
      maxAttempts: retryMs.length + 1,
      isRetryable: (error) => isApiError(error, 'Conflict') || isApiError(error, 'AlreadyExists'),
    });
  }

  driverObject(name: string): Promise<CSIDriver | undefined> {
    return unlessNotFound(this.#watched.get(csidrivers, { name }));
  }

  #node(): Promise<Node> {
    return this.#client.get(nodes, { name: this.#nodeName });
  }

  async #labelNode(driver: string, nodeId: string, topology: Readonly<Record<string, string>>): Promise<void> {
    const { labels = {} } = (await this.#node()).metadata;
    for (const [key, value] of Object.entries(topology)) {
      const had = own(labels, key);
      if (had !== undefined && had !== value)
        throw new Error(
          `detected topology value collision: driver reported "${key}":"${value}" but existing label is "${key}":"${had}"`,
        );
    }
    await this.#annotate((ids) => {
      ids[driver] = nodeId;
    }, topology);
  }

  async #annotate(change: (ids: Record<string, string>) => void, labels: Readonly<Record<string, string>> = {}) {
    const { annotations = {} } = (await this.#node()).metadata;
    const ids = JSON.parse(annotations[nodeIdAnnotation] ?? '{}') as Record<string, string>;
    change(ids);
    const text = Object.keys(ids).length === 0 ? null : JSON.stringify(ids);
    await this.#client.patch(
      nodes,
      { name: this.#nodeName },
      { metadata: { annotations: { [nodeIdAnnotation]: text }, labels } },
      { type: 'merge' },
    );
  }
}
