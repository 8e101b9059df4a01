import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { readManifests } from '../../daemon/apimachinery/manifests.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { collectionPath, lookupKind, lookupResource, type ServedResource } from '../../daemon/rpc/resource-lookup.ts';
import type { RestCaller } from '../../daemon/rpc/rest-caller.ts';
import { checkNodeSimulation, checkPodSimulation, simulateAnnotation } from './simulations.ts';
import { waitUntil } from './wait.ts';

const fieldManager = 'balsa-testing';
const crdTimeoutMs = 30_000;

/** Where a workload keeps the template of its pods. */
const templatePaths: Readonly<Record<string, readonly string[]>> = {
  'deployments.apps': ['spec', 'template'],
  'statefulsets.apps': ['spec', 'template'],
  'daemonsets.apps': ['spec', 'template'],
  'cronjobs.batch': ['spec', 'jobTemplate', 'spec', 'template'],
  'pods.': [],
  'nodes.': [],
};

/** A cluster's objects by the names that kubectl takes: `pods`, `deploy/web`, `widgets.example.com/one`. */
export class Objects {
  readonly #api: RestCaller;
  readonly #hasControllers: boolean;
  readonly #resources = new Map<string, ServedResource>();

  constructor(api: RestCaller, hasControllers: boolean) {
    this.#hasControllers = hasControllers;
    this.#api = api;
  }

  async #locate(target: string, namespace: string): Promise<{ path: string; resource: ServedResource }> {
    const [, type, name] = /^([^/]+)(?:\/([^/]+))?$/.exec(target) ?? [];
    if (type === undefined) throw new TypeError(`${JSON.stringify(target)} is not like deployment/web or pods`);
    const resource = this.#resources.get(type) ?? (await lookupResource(this.#api, type));
    this.#resources.set(type, resource);
    const collection = collectionPath(resource, namespace);
    return { resource, path: name === undefined ? collection : `${collection}/${encodeURIComponent(name)}` };
  }

  /** One object, or the items of a list. */
  async get(target: string, namespace: string, labelSelector?: string): Promise<unknown> {
    const { path } = await this.#locate(target, namespace);
    const { value } = await this.#api.json<{ items: unknown }>({ method: 'GET', path, query: { labelSelector } });
    return target.includes('/') ? value : value.items;
  }

  /** Like `get`, but returns undefined for an object that does not exist. An unknown type is still an error. */
  async find(target: string, namespace: string, labelSelector?: string): Promise<unknown> {
    await this.#locate(target, namespace);
    return this.get(target, namespace, labelSelector).catch((error: unknown) => {
      if (!isApiError(error, 'NotFound')) throw error;
    });
  }

  async apply(manifests: readonly (string | object)[]): Promise<KubernetesObject[]> {
    const objects = manifests.flatMap((manifest, index) =>
      readManifests(
        typeof manifest === 'string' ? manifest : stringifyExact(manifest),
        `manifest ${index + 1}`,
        (warning) => {
          throw new TypeError(warning.replace('; the last one counts', ''));
        },
      ),
    );
    const unnamed = objects.find(({ metadata }) => typeof metadata?.name !== 'string');
    if (unnamed !== undefined) throw new TypeError(`${unnamed.kind}: metadata.name must be set`);
    const applied: KubernetesObject[] = [];
    for (const object of objects) applied.push(await this.#applyOne(object));
    return applied;
  }

  async #applyOne(object: KubernetesObject): Promise<KubernetesObject> {
    const { apiVersion = '', kind = '', metadata: { name = '', namespace = 'default' } = {} } = object;
    const resource = await lookupKind(this.#api, apiVersion, kind);
    const { value } = await this.#api.json<KubernetesObject>({
      method: 'PATCH',
      path: `${collectionPath(resource, namespace)}/${encodeURIComponent(name)}`,
      query: { fieldManager, force: 'true', fieldValidation: 'Strict' },
      contentType: 'application/apply-patch+yaml',
      body: stringifyExact(object),
    });
    // Waits until a new CRD or namespace is usable, so that the next object can depend on it.
    const wait = (target: string, inside: string, condition: Parameters<typeof waitUntil>[2]) =>
      waitUntil(target, () => this.find(target, inside), condition, crdTimeoutMs);
    if (resource.resource === 'customresourcedefinitions') {
      this.#resources.clear();
      await wait(`customresourcedefinitions.apiextensions.k8s.io/${name}`, '', 'Established');
    }
    if (
      this.#hasControllers &&
      kind === 'Namespace' &&
      apiVersion === 'v1' &&
      value.metadata?.deletionTimestamp === undefined
    )
      await wait('serviceaccounts/default', name, () => true);
    return value;
  }

  async simulate(target: string, simulation: object, namespace: string): Promise<void> {
    const { path, resource } = await this.#locate(target, namespace);
    const template = templatePaths[`${resource.resource}.${resource.group}`];
    if (template === undefined || !target.includes('/'))
      throw new TypeError(
        `cannot simulate ${target}: name one pod, node, Deployment, StatefulSet, DaemonSet or CronJob, or put the annotation ${simulateAnnotation} into a pod template`,
      );
    const value = JSON.stringify((resource.kind === 'Node' ? checkNodeSimulation : checkPodSimulation)(simulation));
    const annotated = { metadata: { annotations: { [simulateAnnotation]: value === '{}' ? null : value } } };
    const body = JSON.stringify(template.reduceRight<object>((inner, key) => ({ [key]: inner }), annotated));
    const contentType = 'application/merge-patch+json';
    await this.#api.json({ method: 'PATCH', path, query: { fieldManager }, contentType, body });
  }
}
