import { newCa, type TestingPair } from '../../../../daemon/api/testing/certificates.ts';
import { startTestingServer, type TestingServer } from '../../../../daemon/api/testing/server.ts';
import { isApiError } from '../../../../daemon/apimachinery/api-error.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import {
  controllerrevisions,
  events,
  jobs,
  pods,
  replicasets,
  serviceaccounts,
  storageclasses,
} from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient, DeleteOptions, ObjectKey, PatchOptions } from '../../../../daemon/client/api-client.ts';
import type { SharedInformers } from '../../../../daemon/client/informer.ts';
import { createSharedInformers } from '../../../../daemon/client/shared-informers.ts';
import { createLogger } from '../../../../daemon/lib/logger.ts';
import type { WatchEvent } from '../../../../daemon/store/store.ts';
import type { ControlPlane } from './control-plane.ts';
import { ScriptedKubelets } from './kubelets.ts';
import { describeScores } from './node-scores.ts';
import type { Scenario } from './scenario.ts';
import { RevisionNames, type State, stateOf } from './state.ts';
import { alwaysCompared } from './views.ts';

export type Checkpoint = readonly [label: string, state: State];

/** A cluster has settled when nothing has changed for this long. Upstream batches some changes for a second. */
const defaultQuietMs = 2000;
const settleTimeoutMs = 180_000;
const pollIntervalMs = 100;

/** Leases are renewed, and failures are reported again, in a settled cluster too. */
const isChange = ({ kv }: WatchEvent): boolean =>
  !/^\/registry\/(leases|events|masterleases)\//.test(kv.key.toString());

/** `name` is in the namespace `default`, unless it is `<namespace>/<name>`. */
function keyOf(resource: Resource, name: string): ObjectKey {
  const [last = '', namespace = 'default'] = name.split('/').reverse();
  return resource.namespaced ? { namespace, name: last } : { name };
}

/** What a scenario acts on: a new API server, scripted kubelets, and one side's scheduler and controllers. */
export class ScenarioCluster {
  readonly server: TestingServer;
  readonly ca: TestingPair;
  /** An administrator. What is written with it alone is not compared. */
  readonly client: ApiClient;
  readonly kubelets: ScriptedKubelets;
  readonly #scenario: Scenario;
  readonly #controlPlane: ControlPlane;
  readonly #informers: SharedInformers;
  readonly #compared: Set<Resource>;
  readonly #names = new RevisionNames();
  readonly #checkpoints: Checkpoint[] = [];
  readonly #notes: Record<string, unknown> = {};
  readonly #teardowns: (() => unknown)[] = [];
  #stopControlPlane: (() => Promise<void>) | undefined;
  #changedAt = 0;
  /** Objects that have not changed since are the API server's own. */
  #startRevision = 0;

  /** Runs a scenario, and returns the states at which it settled. */
  static async run(scenario: Scenario, controlPlane: ControlPlane): Promise<Checkpoint[]> {
    const ca = newCa('scenario-ca');
    const server = await startTestingServer({ authority: ca, settings: scenario.apiSettings });
    const cluster = new ScenarioCluster(scenario, controlPlane, server, ca);
    try {
      await cluster.#start();
      await scenario.run(cluster);
      return cluster.#checkpoints;
    } finally {
      await cluster.stopControlPlane();
      for (const teardown of cluster.#teardowns.reverse()) await teardown();
    }
  }

  private constructor(scenario: Scenario, controlPlane: ControlPlane, server: TestingServer, ca: TestingPair) {
    this.server = server;
    this.ca = ca;
    this.client = controlPlane.track(
      server.api.clientFor({ name: 'admin', groups: ['system:masters', 'system:authenticated'] }),
    );
    this.#scenario = scenario;
    this.#controlPlane = controlPlane;
    this.#compared = new Set([...alwaysCompared, ...(scenario.compare ?? [])]);
    this.#informers = createSharedInformers(this.client, createLogger('scenario', 'error'));
    this.kubelets = new ScriptedKubelets(this.client, this.#informers.informer(pods), controlPlane.clock);
    for (const part of [server, this.#informers, this.kubelets]) this.teardown(() => part.stop());
  }

  create<T extends KubernetesObject>(resource: Resource<T>, object: T): Promise<T> {
    this.#compared.add(resource);
    const metadata = { ...(resource.namespaced && { namespace: 'default' }), ...object.metadata };
    return this.client.create(resource, { ...object, metadata });
  }

  get<T extends KubernetesObject>(resource: Resource<T>, name: string): Promise<T> {
    return this.client.get(resource, keyOf(resource, name));
  }

  /** A JSON merge patch by default. */
  patch<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    patch: unknown,
    options: Partial<PatchOptions> = {},
  ): Promise<T> {
    this.#compared.add(resource);
    return this.client.patch(resource, keyOf(resource, name), patch, { type: 'merge', ...options });
  }

  patchStatus<T extends KubernetesObject>(resource: Resource<T>, name: string, status: unknown): Promise<T> {
    return this.patch(resource, name, { status }, { subresource: 'status' });
  }

  async delete(resource: Resource, name: string, options?: DeleteOptions): Promise<void> {
    await this.client.delete(resource, keyOf(resource, name), options);
  }

  /** In the order of their names. */
  async pods(labelSelector?: string): Promise<Pod[]> {
    return (await this.client.list(pods, { labelSelector })).items;
  }

  /** Adds a value to what is compared from the next `settle` on, such as the answer to an eviction. */
  note(name: string, value: unknown): void {
    this.#notes[name] = value;
  }

  /** The feasible nodes of the pod, with their scores. */
  scoresOf(pod: string): string {
    return describeScores(this.#controlPlane.scores?.() ?? [], pod);
  }

  teardown(action: () => unknown): void {
    this.#teardowns.push(action);
  }

  sleep(ms: number): Promise<void> {
    return this.#controlPlane.sleep(ms);
  }

  /** Lets time pass until `condition` holds, as for upstream's periodic work. */
  async until(what: string, condition: () => unknown): Promise<void> {
    for (let waitedMs = 0; !(await condition()); waitedMs += pollIntervalMs) {
      if (waitedMs > settleTimeoutMs) throw new Error(`timed out waiting for ${what}`);
      await this.sleep(pollIntervalMs);
    }
  }

  /** Waits until nothing changes, and keeps the state for the comparison. */
  async settle(label: string, quietMs = defaultQuietMs): Promise<void> {
    await this.quiet(quietMs);
    const isOwn = ({ metadata }: KubernetesObject): boolean =>
      Number(metadata?.resourceVersion) > this.#startRevision && !metadata?.namespace?.startsWith('kube-');
    const objects = (await Promise.all([...this.#compared].map((resource) => this.#list(resource)))).flat();
    const kinds = new Set([...this.#compared].map(({ kind }) => kind));
    const reported = (await this.#list(events)).filter(({ involvedObject }) => kinds.has(involvedObject.kind ?? ''));
    const notes = { ...this.#notes, kind: 'Notes', metadata: { name: 'of the scenario' } };
    this.#checkpoints.push([label, stateOf([...objects.filter(isOwn), notes], reported, this.#names, this.#scenario)]);
  }

  /** Waits until nothing has changed for `quietMs`. */
  async quiet(quietMs = defaultQuietMs): Promise<void> {
    const { clock } = this.#controlPlane;
    this.#changedAt = clock.elapsed();
    await this.until('the writes to end', () => clock.elapsed() - this.#changedAt >= quietMs);
  }

  async startControlPlane(): Promise<void> {
    this.#stopControlPlane = await this.#controlPlane.start(this.server, this.ca, this.#scenario);
  }

  async stopControlPlane(): Promise<void> {
    await this.#stopControlPlane?.();
    this.#stopControlPlane = undefined;
  }

  async #start(): Promise<void> {
    // Upstream has no provisioner of its own, and no default class.
    await this.delete(storageclasses, 'local-path');
    const account = await this.client.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });
    this.#startRevision = Number(account.metadata?.resourceVersion);
    for (const resource of [replicasets, controllerrevisions, jobs])
      this.#informers
        .informer(resource)
        .addHandler({ onAdd: (object) => this.#names.add({ ...object, kind: resource.kind }) });
    await this.#informers.start();
    const onEvents = (batch: readonly WatchEvent[]): void => {
      if (batch.some(isChange)) this.#changedAt = this.#controlPlane.clock.elapsed();
    };
    await this.server.store.watch(
      { key: Buffer.from('/registry/'), rangeEnd: Buffer.from('/registry0') },
      { onEvents, onCancel() {} },
    );
    for (const [name, fields] of Object.entries(this.#scenario.nodes ?? { n1: {}, n2: {} }))
      await this.kubelets.add(name, fields);
    await this.#scenario.setup?.(this);
    await this.startControlPlane();
    await this.quiet(1000);
  }

  async #list<T extends KubernetesObject>(resource: Resource<T>): Promise<T[]> {
    try {
      return (await this.client.list(resource)).items.map((item) => ({ ...item, kind: resource.kind }));
    } catch (error) {
      // Its CRD has been deleted.
      if (isApiError(error, 'NotFound')) return [];
      throw error;
    }
  }
}
