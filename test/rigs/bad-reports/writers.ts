// Fills a cluster: as the administrator with what no input may harm, and then with each input, as its writer.
import type { Answer } from '../../../daemon/api/testing/http.ts';
import { isObject } from '../../../daemon/apimachinery/json-value.ts';
import { node, pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { mockDate } from '../../../daemon/lib/testing/mock-date.ts';
import { localPathObject } from '../../../daemon/volumes/directories/rules/volume.ts';
import { reportedVolume } from '../../../daemon/volumes/replication/rules/testing/reported-volume.ts';
import { gatewayCrds } from '../../integration/ingress/gateway-crds.ts';
import { agent, type Cluster } from './cluster.ts';
import { type Input, nodeStatus, otherAgents, uidPattern } from './inputs.ts';
import { textOf } from './values.ts';

/** The problems of others, which every reader must still show. Their namespace is the last in any order. */
export const witnesses = { namespace: 'zoo', pod: 'ledger', node: 'honest', certificate: 'ledger' };

const crdOf = (group: string, kind: string) => {
  const plural = `${kind.toLowerCase()}s`;
  const { spec, ...crd } = gatewayCrds.find((one) => one.spec.names.kind === 'Gateway')!;
  return { ...crd, metadata: { name: `${plural}.${group}` }, spec: { ...spec, group, names: { kind, plural } } };
};

export class Writers {
  readonly #cluster: Cluster;
  readonly #uids = new Map<string, string>();
  /** The paths of the collections that have got an object. */
  readonly collections = new Set<string>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  #note({ code, body }: Answer): boolean {
    if (code < 300) this.#uids.set(`${body.kind}/${body.metadata.name}`, body.metadata.uid);
    return code < 300;
  }

  async #create(path: string, object: { status?: unknown; metadata: { name?: string | undefined } }): Promise<void> {
    const { http } = this.#cluster;
    const asServer = { 'impersonate-user': 'system:balsa-test', 'impersonate-group': 'system:masters' };
    const answer = await http.post(path, object, asServer);
    if (!this.#note(answer)) throw new Error(`${path}: ${answer.text}`);
    this.collections.add(path);
    if (object.status === undefined) return;
    await http.patch(`${path}/${object.metadata.name}/status`, 'merge-patch+json', { status: object.status });
  }

  async prepare(): Promise<void> {
    const crds = [
      ...gatewayCrds.filter(({ spec }) => /^(Gateway|GatewayClass|HTTPRoute)$/.test(spec.names.kind)),
      crdOf('cert-manager.io', 'Certificate'),
      crdOf('example.com', 'Widget'),
    ];
    for (const crd of crds) await this.#create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', crd);
    for (const name of ['shop', witnesses.namespace]) await this.#create('/api/v1/namespaces', { metadata: { name } });

    for (const [index, name] of [agent.name, ...otherAgents, 'agent-lost', witnesses.node].entries()) {
      const annotations = { 'balsa.io/components': '{"total":12,"components":[]}' };
      const status = nodeStatus(`198.18.0.${index + 1}`);
      await this.#create('/api/v1/nodes', { ...node(name, { annotations, podCIDR: `10.42.${index}.0/24` }), status });
    }
    await this.#create('/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases', {
      metadata: { name: agent.name },
    });

    const replicated = reportedVolume({ [agent.name]: 'Current', [witnesses.node]: 'Syncing' });
    const ofShop = JSON.stringify(replicated).replaceAll('default', 'shop');
    await this.#create('/api/v1/persistentvolumes', JSON.parse(ofShop));
    const place = { volume: 'pvc-2', node: agent.name, path: '/v/pvc-2_shop_old' };
    const plain = localPathObject(place, { ...replicated.spec, claimRef: { namespace: 'shop', name: 'old' } });
    await this.#create('/api/v1/persistentvolumes', { ...plain, status: { phase: 'Bound' } });

    const { namespace } = witnesses;
    const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }];
    await this.#create(
      `/api/v1/namespaces/${namespace}/pods`,
      pod(witnesses.pod, { nodeSelector: { no: 'node' } }, { namespace }, { phase: 'Pending', conditions }),
    );
    const expired = { notBefore: '2020-01-01T00:00:00Z', notAfter: '2020-02-01T00:00:00Z' };
    const certificate = { apiVersion: 'cert-manager.io/v1', kind: 'Certificate', status: expired };
    await this.#create(`/apis/cert-manager.io/v1/namespaces/${namespace}/certificates`, {
      ...certificate,
      metadata: { name: witnesses.certificate },
    });
  }

  /** The administrator stands in for a tenant, whose rights limit no value. A dry run creates under another name. */
  send({ writer, verb, path, identity }: Input, document: unknown, isDryRun = false): Promise<Answer> {
    const { name, ...type } = identity ?? {};
    const named = (metadata: unknown) => ({ ...(metadata as object), name: isDryRun ? `${name}-copy` : name });
    const whole =
      identity && isObject(document) ? { ...type, ...document, metadata: named(document['metadata']) } : document;
    const text = textOf(whole).replace(uidPattern, (_, key) => this.#uids.get(key) ?? 'unknown');

    const asNode = { 'impersonate-user': `system:node:${writer}`, 'impersonate-group': 'system:nodes' };
    return this.#cluster.http.send(verb === 'create' ? 'POST' : 'PATCH', isDryRun ? `${path}?dryRun=All` : path, text, {
      ...(verb === 'patch' && { 'content-type': 'application/merge-patch+json' }),
      ...(writer.startsWith(agent.name) && asNode),
    });
  }

  /** Returns the API's refusal, if any. */
  async write(input: Input, document: unknown): Promise<Answer | undefined> {
    if (input.verb === 'answer') {
      const body = typeof document === 'string' ? document : textOf(document);
      return void this.#cluster.answers.set(input.path, { code: input.code ?? 200, body });
    }

    if (input.verb === 'create') this.collections.add(input.path);
    const answer = await this.send(input, document);
    return this.#note(answer) ? undefined : answer;
  }
}

/** Runs `write` with the clock set back, so that the objects are older than any grace period of the rules. */
export async function longAgo(write: () => Promise<void>): Promise<void> {
  const { now } = Date;
  const restoreDate = mockDate({ now: () => now() - 2 * 3_600_000 });
  await write().finally(restoreDate);
}
