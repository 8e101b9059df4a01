import { isApiError } from '../../../../daemon/apimachinery/api-error.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { objectKey } from '../../../../daemon/controllers/object-key.ts';
import type { Random } from '../random.ts';
import type { ClusterState } from './cluster-state.ts';
import { type ScriptedNodes, unlessRefused } from './scripted-nodes.ts';

export type Action = (user: User) => unknown;
export const rarely =
  (action: Action): Action =>
  (user) =>
    user.random.chance(0.3) && action(user);

type Clients = Readonly<Record<'user' | 'drain', ApiClient>>;

/** The verbs of the actions in `workloads.ts`. Those that take only a resource act on a random object of it, if there is one. */
export class User {
  readonly client: ApiClient;
  readonly state: ClusterState;
  readonly nodes: ScriptedNodes;
  readonly random: Random;
  readonly manifestsDirectory: string;
  readonly #drain: ApiClient;
  #nameCount = 0;

  constructor(clients: Clients, state: ClusterState, nodes: ScriptedNodes, random: Random, manifestsDirectory: string) {
    this.client = clients.user;
    this.#drain = clients.drain;
    this.state = state;
    this.nodes = nodes;
    this.random = random;
    this.manifestsDirectory = manifestsDirectory;
  }

  async attempt(action: Action): Promise<void> {
    await Promise.resolve(action(this)).catch(unlessRefused);
    this.nodes.wake();
  }

  /** Repeats a request that a fault has struck, for an action that must not stay half done. */
  async insist(request: (client: ApiClient) => Promise<unknown>): Promise<void> {
    for (let isRepeated = false; ; isRepeated = true) {
      try {
        return void (await request(this.client));
      } catch (error) {
        if (isRepeated && isApiError(error, 'AlreadyExists')) return;
        if (!isApiError(error) || error.code < 500) throw error;
      }
    }
  }

  pick<T>(...choices: T[]): T {
    return this.random.pick(choices);
  }

  newName(prefix: string): string {
    return `${prefix}${++this.#nameCount}`;
  }

  any<T extends KubernetesObject>(resource: Resource<T>): T | undefined {
    const isSystem = (name?: string): boolean => name === 'kubernetes' || name === 'kube-root-ca.crt';
    const all = this.state.list(resource);
    return this.random.pick(
      all.filter(({ metadata }) => metadata?.namespace !== 'kube-system' && !isSystem(metadata?.name)),
    );
  }

  /** Creates the objects at the same time. */
  async create<T extends KubernetesObject>(resource: Resource<T>, ...objects: T[]): Promise<void> {
    await Promise.all(objects.map((object) => this.client.create(resource, object).catch(unlessRefused)));
  }

  async edit(resource: Resource, spec: object, object = this.any(resource)): Promise<void> {
    if (object) await this.client.patch(resource, objectKey(object), { spec }, { type: 'strategic' });
  }

  async delete(resource: Resource, object = this.any(resource)): Promise<void> {
    const propagationPolicy = this.random.pick(['Background', 'Background', 'Foreground', 'Orphan'] as const);
    if (object) await this.client.delete(resource, objectKey(object), { propagationPolicy });
  }

  async evict(victims: readonly Pod[]): Promise<void> {
    const evict = (pod: Pod): Promise<unknown> => {
      const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: objectKey(pod) };
      return this.#drain.createSubresource(pods, objectKey(pod), 'eviction', eviction).catch(unlessRefused);
    };
    await Promise.all(victims.map(evict));
  }
}
