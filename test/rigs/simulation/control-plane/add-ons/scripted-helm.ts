// Stands in for the program `helm`, with Helm's records and its rules for what an upgrade deletes. It knows one chart.
import { gunzipSync, gzipSync } from 'node:zlib';
import { isApiError, unlessNotFound } from '../../../../../daemon/apimachinery/api-error.ts';
import type { KubernetesObject, Resource } from '../../../../../daemon/apimachinery/resource.ts';
import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { Secret } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../../daemon/client/api-client.ts';
import { HelmError, type HelmRun, type WithHelm } from '../../../../../daemon/helm/helm-process.ts';
import type { ClusterState } from '../cluster-state.ts';
import type { Faults } from '../faults.ts';
import { claimSpec } from '../objects.ts';

export interface Values {
  /** Switches on a claim, and a pod that uses it. */
  readonly persistence?: boolean;
  /** Is in every set of values that the user means. */
  readonly build?: number;
}

export const chartContent = gzipSync('chart').toString('base64');
const separator = '\n---\n';
const resources: Record<string, Resource> = { PersistentVolumeClaim: r.persistentvolumeclaims, Pod: r.pods };

function render(name: string, namespace: string, { persistence }: Values): string {
  const metadata = { name, namespace, annotations: { 'meta.helm.sh/release-name': name } };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
  const objects = [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: claimSpec('local-path') },
    { apiVersion: 'v1', kind: 'Pod', ...pod(name, { volumes }, metadata) },
  ];
  return (persistence ? objects : []).map((object) => JSON.stringify(object)).join(separator);
}

export const recordOf = ({ data }: Secret): { config: Values; manifest: string } =>
  JSON.parse(String(gunzipSync(Buffer.from(atob(data!['release']!), 'base64'))));

const objectsOf = (manifest: string): KubernetesObject[] =>
  manifest.split(separator).flatMap((text) => (text ? JSON.parse(text) : []));

export const labelOf = (record: Secret | undefined, name: string): string | undefined =>
  record?.metadata.labels?.[name];

/** Newest first. */
export const historyOf = (state: ClusterState, name: string, namespace: string): Secret[] =>
  state
    .list(r.secrets, namespace)
    .filter((record) => labelOf(record, 'owner') === 'helm' && labelOf(record, 'name') === name)
    .sort((a, b) => Number(labelOf(b, 'version')) - Number(labelOf(a, 'version')));

/** Makes one request of a helm's. */
type Send = (request: (client: ApiClient) => Promise<unknown>) => Promise<unknown>;

export class ScriptedRelease {
  readonly #state: ClusterState;
  readonly #name: string;
  readonly #namespace: string;
  readonly #send: Send;

  constructor(state: ClusterState, name: string, namespace: string, send: Send) {
    [this.#state, this.#name, this.#namespace, this.#send] = [state, name, namespace, send];
  }

  get history(): Secret[] {
    return historyOf(this.#state, this.#name, this.#namespace);
  }

  async deploy(config: Values, labels: object): Promise<void> {
    const { history } = this;
    if (labelOf(history[0], 'status')?.startsWith('pending')) throw new HelmError('another operation is in progress');
    const current = history.find((record) => labelOf(record, 'status') === 'deployed') ?? history[0];
    const version = String(Number(labelOf(history[0], 'version') ?? 0) + 1);
    const manifest = render(this.#name, this.#namespace, config);
    const record = {
      metadata: {
        name: `sh.helm.release.v1.${this.#name}.v${version}`,
        namespace: this.#namespace,
        labels: { ...labels, owner: 'helm', name: this.#name, version, status: 'pending-upgrade' },
      },
      data: { release: btoa(gzipSync(JSON.stringify({ config, manifest })).toString('base64')) },
    };
    await this.#send((client) => client.create(r.secrets, record));
    try {
      await this.#replace(current ? recordOf(current).manifest : '', manifest);
    } catch (error) {
      await this.#mark(record, 'failed');
      throw error;
    }
    if (labelOf(current, 'status') === 'deployed') await this.#mark(current!, 'superseded');
    await this.#mark(record, 'deployed');
  }

  async uninstall(): Promise<void> {
    const { history } = this;
    if (history[0] === undefined) throw new HelmError('release: not found');
    await this.#mark(history[0], 'uninstalling');
    await this.#replace(recordOf(history[0]).manifest, '');
    for (const record of history.reverse()) await this.#delete(r.secrets, record);
  }

  async #replace(old: string, next: string): Promise<void> {
    for (const object of objectsOf(next))
      if (!this.#state.get({ kind: object.kind! }, this.#name, this.#namespace))
        await this.#send((client) => client.create(resources[object.kind!]!, object));
    if (next === '') for (const object of objectsOf(old)) await this.#delete(resources[object.kind!]!, object);
  }

  #mark({ metadata: { name = '', namespace } }: Secret, status: string): Promise<unknown> {
    const patch = { metadata: { labels: { status } } };
    return this.#send((client) => client.patch(r.secrets, { name, namespace }, patch, { type: 'merge' }));
  }

  #delete(resource: Resource, { metadata }: KubernetesObject): Promise<unknown> {
    const key = { name: metadata!.name!, namespace: this.#namespace };
    return this.#send((client) => unlessNotFound(client.delete(resource, key)));
  }
}

/** A former leader's helm runs on until it is killed, or the Secret that its token is bound to is deleted. */
function refuseUnlessLive({ token, signal }: HelmRun, state: ClusterState): void {
  signal.throwIfAborted();
  const { name, uid } = JSON.parse(String(Buffer.from(token.split('.')[1]!, 'base64url')))['kubernetes.io'].secret;
  if (state.get(r.secrets, name, 'kube-system')?.metadata.uid !== uid) throw new HelmError('Unauthorized');
}

export function scriptedHelm(client: ApiClient, state: ClusterState, faults: Faults): WithHelm {
  return (run, use) =>
    use({
      archive: async () => 'chart',
      async run(args) {
        await faults.programStart(run.signal);
        const flags = (flag: string): string[] =>
          args.flatMap((arg) => (arg.startsWith(`--${flag}=`) ? arg.slice(flag.length + 3) : []));
        const name = args[0] === 'uninstall' ? args[1]! : args.at(args.indexOf('chart') - 1)!;
        const values: Values = Object.assign({}, ...flags('values').map((file) => JSON.parse(String(run.files[file]))));
        if (flags('dry-run').length > 0) return JSON.stringify({ manifest: render(name, run.namespace, values) });
        const release = new ScriptedRelease(state, name, run.namespace, async (request) => {
          refuseUnlessLive(run, state);
          return request(client).catch((error: unknown) => {
            throw isApiError(error) ? new HelmError(error.message) : error;
          });
        });
        const labels = flags('labels').flatMap((list) => list.split(',').map((pair) => pair.split('=')));
        await (args[0] === 'uninstall' ? release.uninstall() : release.deploy(values, Object.fromEntries(labels)));
        return '';
      },
    });
}
