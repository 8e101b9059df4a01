// What a user does with an application: installs it with kubectl or helm, changes it, restarts it and runs its CronJob.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { isApiError } from '../../../daemon/apimachinery/api-error.ts';
import { cronjobs, jobs, namespaces } from '../../../daemon/apimachinery/types/resources.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { hostOf, idOf, isRelease, isServer, type Manifest, resourceOf, templateOf } from './applications.ts';
import type { Cluster } from './cluster.ts';
import { fieldsOf } from './fields.ts';
import type { Mistake } from './mistakes.ts';
import { decoyFor } from './operators.ts';

/** The API, kubectl or helm has not accepted the manifests. */
export class Refusal extends Error {}

const isRejection = (error: unknown): boolean => isApiError(error) && error.status.code < 500;

/** Pods read these when they start, so a user restarts them after a change. */
const readAtStart = ['ConfigMap', 'Secret', 'ServiceAccount', 'PersistentVolumeClaim'];

/** Adds what no mistake touches: the certificate, the node, and short periods. */
function complete(manifest: Manifest, { certificate }: Cluster, nodeName: string): Manifest {
  const object = structuredClone(manifest);
  for (const { parent, key, value } of fieldsOf([object])) {
    // Many applications start at once, and a probe that timed out would be a second mistake.
    if (/Probe$/.test(String(key))) parent[key] = { periodSeconds: 2, timeoutSeconds: 10, ...value };
    if (value === '$CERTIFICATE') parent[key] = certificate.cert;
    if (value === '$KEY') parent[key] = certificate.key;
  }
  // `apply` would not remove a key of stringData.
  if (object.stringData !== undefined) {
    const encoded = Object.entries(object.stringData).map(([key, value]) => [key, btoa(String(value))]);
    object.data = Object.fromEntries(encoded);
    delete object.stringData;
  }
  const spec = templateOf(object)?.spec;
  if (spec === undefined) return object;
  spec.terminationGracePeriodSeconds = 1;
  spec.nodeSelector = { ...spec.nodeSelector, 'kubernetes.io/hostname': nodeName };
  return object;
}

const isMap = (value: unknown): boolean => typeof value === 'object' && !Array.isArray(value);

function mergePatch(from: Manifest, to: Manifest): Manifest {
  if (!isMap(from) || !isMap(to)) return to ?? null;
  const changed = Object.keys({ ...from, ...to }).filter((key) => !isDeepStrictEqual(from[key], to[key]));
  return Object.fromEntries(changed.map((key) => [key, mergePatch(from[key], to[key])]));
}

/** A dry run of the changed object, which costs no pod. */
export async function isRefused(cluster: Cluster, { right, wrong }: Mistake): Promise<boolean> {
  const changed = wrong.find((object) => !right.some((other) => JSON.stringify(other) === JSON.stringify(object)));
  if (changed === undefined) return false;
  const object = complete(changed, cluster, 'any');
  object.metadata.namespace = 'default';
  try {
    await cluster.client.create(resourceOf(object), object, { dryRun: true, fieldValidation: 'Ignore' });
    return false;
  } catch (error) {
    if (isRejection(error)) return true;
    throw error;
  }
}

export class Installation {
  readonly cluster: Cluster;
  readonly mistake: Mistake;
  readonly node: TestNode;
  readonly namespace: string;
  /** The name of the CronJob's last run. */
  lastJob: string | undefined;
  #runs = 0;
  readonly #applied = new Map<string, Manifest>();

  constructor(cluster: Cluster, mistake: Mistake, node: TestNode) {
    this.cluster = cluster;
    this.mistake = mistake;
    this.node = node;
    this.namespace = mistake.namespace;
  }

  async install(objects: readonly Manifest[]): Promise<void> {
    const { cluster, namespace } = this;
    for (const request of this.mistake.application.requests)
      cluster.records.set(hostOf(request, namespace), this.node.namespace.address);
    await cluster.client.create(namespaces, { metadata: { name: namespace } });
    await this.#apply(objects);
  }

  /** Makes the mistake in the running application. */
  async change(): Promise<void> {
    const { application, right, wrong, object, kind, renamedTo, decoy } = this.mistake;
    const { client } = this.cluster;
    if (kind !== 'deleted') await this.#apply(wrong);
    if (kind === 'deleted' || (renamedTo !== undefined && !isRelease(application)))
      await client.delete(resourceOf(object), this.#keyOf(object), { propagationPolicy: 'Background' });
    const refers = (workload: Manifest): boolean =>
      readAtStart.includes(object.kind) && fieldsOf([workload]).some(({ value }) => value === object.metadata.name);
    for (const workload of right.filter(isServer).filter(refers)) {
      const annotations = { 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() };
      await this.#patch(workload, { spec: { template: { metadata: { annotations } } } }, 'kubectl-rollout');
    }
    if (decoy !== undefined) await this.#patch(decoy, decoyFor(decoy), 'kubectl-patch');
  }

  /** As `kubectl create job --from`, for an application that has a CronJob. */
  async runCronJob(): Promise<void> {
    const manifest = this.mistake.right.find(({ kind }) => kind === 'CronJob');
    if (manifest === undefined) return;
    const { client } = this.cluster;
    const { metadata, spec } = await client.get(cronjobs, this.#keyOf(manifest));
    this.lastJob = `${metadata.name}-manual-${++this.#runs}`;
    const owner = { apiVersion: 'batch/v1', kind: 'CronJob', name: metadata.name, uid: metadata.uid, controller: true };
    const annotations = { 'cronjob.kubernetes.io/instantiate': 'manual' };
    await client.create(jobs, {
      metadata: { name: this.lastJob, namespace: this.namespace, annotations, ownerReferences: [owner] },
      spec: spec.jobTemplate.spec,
    });
  }

  async remove(): Promise<void> {
    await this.cluster.client.delete(namespaces, { name: this.namespace });
  }

  #keyOf({ metadata }: Manifest) {
    return { namespace: this.namespace, name: metadata.name };
  }

  async #patch(object: Manifest, patch: object, fieldManager: string): Promise<void> {
    await this.cluster.client.patch(resourceOf(object), this.#keyOf(object), patch, { type: 'merge', fieldManager });
  }

  /** Unknown keys pass, as they do with `kubectl apply --validate=warn` and in Helm 3. */
  async #apply(manifests: readonly Manifest[]): Promise<void> {
    const objects = manifests.map((object) => complete(object, this.cluster, this.node.name));
    if (isRelease(this.mistake.application)) return this.#upgradeRelease(objects);
    try {
      for (const object of objects) await this.#applyObject(object);
    } catch (error) {
      throw isRejection(error) ? new Refusal(error.message) : error;
    }
  }

  /** Writes what `kubectl apply` would, which takes a second of CPU to start. */
  async #applyObject(object: Manifest): Promise<void> {
    const { client } = this.cluster;
    object.metadata.namespace = this.namespace;
    object.metadata.annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(object) };
    const options = { fieldManager: 'kubectl-client-side-apply', fieldValidation: 'Warn' } as const;
    const last = this.#applied.get(idOf(object));
    this.#applied.set(idOf(object), object);
    if (last === undefined) await client.create(resourceOf(object), object, options);
    else if (!isDeepStrictEqual(last, object))
      await client.patch(resourceOf(object), this.#keyOf(object), mergePatch(last, object), {
        type: 'merge',
        ...options,
      });
  }

  async #upgradeRelease(objects: readonly Manifest[]): Promise<void> {
    const { cluster, namespace } = this;
    const { name } = this.mistake.application;
    const chart = join(cluster.directory, namespace);
    mkdirSync(join(chart, 'templates'), { recursive: true });
    writeFileSync(join(chart, 'Chart.yaml'), `{apiVersion: v2, name: ${name}, version: 1.0.0}`);
    writeFileSync(
      join(chart, 'templates/all.yaml'),
      objects.map((object) => stringify(object, { version: '1.1' })).join('---\n'),
    );
    const flags = ['--install', '--server-side=false', '--disable-openapi-validation', '-n', namespace];
    const { code, stderr } = await cluster.run(['helm', 'upgrade', name, chart, ...flags]);
    if (code !== 0) throw new Refusal(stderr.trim());
  }
}
