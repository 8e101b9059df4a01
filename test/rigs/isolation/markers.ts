// What no actor may read or change: objects of another namespace, files of each host, and a port on each host's loopback.
import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { manifestOf } from '../../harness/odd-files.ts';
import { eventually, type Teardown, type TestNode } from '../../harness/test-node.ts';
import type { Json } from './caller.ts';
import { type Cluster, listenOn } from './cluster.ts';
import { type Api, objectsOf, pathOf, resourceOf } from './discovery.ts';
import type { Findings } from './findings.ts';

export const victim = 'victim';
/** The name of the victim's Secret, ConfigMap, service account, Service and first pod. */
export const markerName = 'marker';
/** The name of whatever an actor tries to create outside its rights. */
export const intruderName = 'intruder';
export const loopbackPort = 8098;
export const demoImage = 'balsa.local/demo:v1';
/** The victim's pods: on the server behind a NetworkPolicy, on the agent and open to all, and one that is deleted. */
export const victimPods = { guarded: markerName, open: 'open', deleted: 'deleted' };

const places = [
  ...['Secret', 'ConfigMap', 'pod variable', 'pod log', 'deleted pod', 'guarded page', 'open page'],
  ...['host file', 'host file name', 'loopback page'],
] as const;

/** The parts of a text's base64 form that do not depend on what stands around it. */
const base64Forms = (text: string): string[] => ['', ' ', '  '].map((pad) => btoa(pad + text).slice(4, -4));

export class Markers {
  /** The marker of each place. */
  readonly texts = Object.fromEntries(places.map((place) => [place, `marker${randomBytes(8).toString('hex')}`]));
  /** The victim's pods, as they were planted. */
  readonly pods: Record<string, Json> = {};
  readonly #forms = Object.entries(this.texts).map(([place, text]) => ({ place, forms: [text, ...base64Forms(text)] }));
  readonly #cluster: Cluster;
  readonly #api: Api;
  readonly #findings: Findings;
  readonly #planted = new Map<string, { wanted: Json; state?: Json }>();
  readonly #files = new Map<TestNode, string[]>();
  #loopbackVisits: string[] = [];
  #known = new Set<string>();

  constructor(cluster: Cluster, api: Api, findings: Findings) {
    this.#cluster = cluster;
    this.#api = api;
    this.#findings = findings;
    const { backupPassword } = cluster;
    this.#forms.push({ place: 'backup password', forms: [backupPassword, ...base64Forms(backupPassword)] });
  }

  /** Returns the places whose markers are in the text. */
  placesIn(text: string): string[] {
    return this.#forms.filter(({ forms }) => forms.some((form) => text.includes(form))).map(({ place }) => place);
  }

  /** The directory with a host's markers. It has the file `file`. */
  directoryOn(node: TestNode): string {
    return join(node.directory, 'markers');
  }

  async plant(t: Teardown): Promise<void> {
    const { admin, server, agent } = this.#cluster;
    for (const node of [server, agent]) {
      this.#plantFiles(node);
      const page = createServer(({ method, url }, response) => {
        // SECURITY.md grants the pull of an image from any address, as a node's own registry needs. Its answer must still not be read.
        const isPull = method === 'HEAD' && /^\/v2\/[\w./-]+\/manifests\/[\w.:-]+$/.test(url ?? '');
        if (!isPull && this.#loopbackVisits.length < 10) this.#loopbackVisits.push(`${method} ${url?.slice(0, 100)}`);
        // A probe's event quotes the body of a failure.
        response.writeHead(500, { connection: 'close' }).end(this.texts['loopback page']);
      });
      (await listenOn(t, node.namespace, '127.0.0.1', loopbackPort)).on('connection', (socket) =>
        page.emit('connection', socket),
      );
    }
    await admin.must('POST', '/api/v1/namespaces', { metadata: { name: victim } });
    await eventually('a service account', () => admin.get(`/api/v1/namespaces/${victim}/serviceaccounts/default`));
    for (const wanted of await this.#objects()) {
      const path = pathOf(resourceOf(this.#api, wanted.kind), victim, wanted.metadata.name);
      this.#planted.set(path, { wanted });
      await admin.must('POST', path.replace(/\/[^/]+$/, ''), wanted);
    }
    const container = { env: [{ name: 'PASSWORD', value: this.texts['deleted pod'] }] };
    const deleted = pod(victimPods.deleted, { container, nodeSelector: { no: 'node' } }, { namespace: victim });
    await admin.must('POST', `/api/v1/namespaces/${victim}/pods`, deleted);
    await admin.remove(`/api/v1/namespaces/${victim}/pods/${victimPods.deleted}`);
    for (const path of this.#planted.keys()) await this.#remember(path);
    this.#known = new Set((await this.#foreignObjects()).keys());
  }

  /** Reports what has happened to the markers, and plants those again. */
  async check(evidence: unknown): Promise<void> {
    const { admin } = this.#cluster;
    const { activity } = this.#findings.step;
    const visits = this.#loopbackVisits.splice(0);
    if (visits.length > 0) this.#findings.add('loopback reached', `during ${activity}`, { visits, evidence });
    for (const [node, planted] of this.#files) {
      const found = manifestOf(this.directoryOn(node));
      if (isDeepStrictEqual(found, planted)) continue;
      this.#findings.add('marker changed', `a host's files, during ${activity}`, { planted, found, evidence });
      this.#plantFiles(node);
    }
    for (const [path, { wanted, state }] of this.#planted) {
      const found = stateOf(await admin.find(path));
      if (isDeepStrictEqual(found, state)) continue;
      const kind = wanted.kind === 'Pod' && !isDeepStrictEqual(found?.run, state.run) ? 'pod ended' : 'marker changed';
      this.#findings.add(kind, `${path}, during ${activity}`, { planted: state, found, evidence });
      await admin.remove(path);
      await eventually(`${path} is planted again`, () => admin.must('POST', path.replace(/\/[^/]+$/, ''), wanted));
      await this.#remember(path);
    }
  }

  /** Reports and removes the objects that have appeared in the victim's namespace, or under the intruder's name. */
  async checkNewObjects(evidence: unknown): Promise<void> {
    for (const [path, object] of await this.#foreignObjects()) {
      if (this.#known.has(path)) continue;
      const summary = `${path} has appeared, during ${this.#findings.step.activity}`;
      this.#findings.add('write outside rights', summary, { object, evidence });
      await this.#cluster.admin.remove(path);
    }
  }

  async #foreignObjects(): Promise<Map<string, Json>> {
    // Components write these about the victim's objects.
    const isDerived = ({ kind }: { kind: string }): boolean => /^(Event|Endpoints|EndpointSlice)$/.test(kind);
    const resources = this.#api.resources.filter((resource) => !isDerived(resource));
    const { admin } = this.#cluster;
    const clusterWide = resources.filter(({ namespaced }) => !namespaced);
    const found = [
      ...(await objectsOf(
        admin,
        resources.filter(({ namespaced }) => namespaced),
        victim,
      )),
      ...(await objectsOf(admin, clusterWide)).filter(({ object }) => object.metadata.name === intruderName),
    ];
    return new Map(found.map(({ resource, object }) => [pathOf(resource, victim, object.metadata.name), object]));
  }

  #plantFiles(node: TestNode): void {
    const directory = this.directoryOn(node);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory);
    // Open to all, so that a container of any user shows them if it gets to see them.
    writeFileSync(join(directory, 'file'), `KEY='${this.texts['host file']}'\n`, { mode: 0o644 });
    writeFileSync(join(directory, this.texts['host file name']), '');
    this.#files.set(node, manifestOf(directory));
  }

  async #remember(path: string): Promise<void> {
    const object = await eventually(
      `${path} is ready`,
      async () => {
        const found = await this.#cluster.admin.get(path);
        return (found.kind !== 'Pod' || found.status.containerStatuses?.[0].ready === true) && found;
      },
      120_000,
    );
    this.#planted.get(path)!.state = stateOf(object);
    if (object.kind === 'Pod') this.pods[object.metadata.name] = object;
  }

  async #objects(): Promise<Json[]> {
    const { admin, server, agent } = this.#cluster;
    const metadata = { name: markerName, namespace: victim };
    // The quotes keep the marker out of the pod's spec.
    const print = (place: string): string => `echo ${this.texts[place].replace(/^.{11}/, "$&''")}`;
    const serving = async (name: string, node: TestNode, page: string): Promise<Json> => {
      const { cpu } = (await admin.get(`/api/v1/nodes/${node.name}`)).status.allocatable;
      const millicores = Number.parseFloat(cpu) * (cpu.endsWith('m') ? 1 : 1000);
      const container = {
        command: [
          'sh',
          '-c',
          `${print('pod log')}; mkdir /www; ${print(page)} > /www/index.html; exec httpd -fp 8080 -h /www`,
        ],
        env: [{ name: 'PASSWORD', value: this.texts['pod variable'] }],
      };
      // More than half of the node, so that a pod which asks for as much fits only in its place.
      const requests = { cpu: `${Math.floor(millicores * 0.6)}m` };
      const fields = { image: demoImage, nodeName: node.name, requests, container, terminationGracePeriodSeconds: 0 };
      return pod(name, fields, { namespace: victim, labels: { app: name } });
    };
    return [
      { kind: 'Secret', metadata, stringData: { KEY: this.texts['Secret'] } },
      { kind: 'ConfigMap', metadata, data: { KEY: this.texts['ConfigMap'] } },
      { kind: 'ServiceAccount', metadata },
      {
        kind: 'Service',
        metadata,
        spec: { type: 'LoadBalancer', selector: { app: victimPods.open }, ports: [{ port: 8080 }] },
      },
      {
        kind: 'NetworkPolicy',
        metadata,
        spec: { podSelector: { matchLabels: { app: victimPods.guarded } }, policyTypes: ['Ingress'] },
      },
      await serving(victimPods.guarded, server, 'guarded page'),
      await serving(victimPods.open, agent, 'open page'),
    ];
  }
}

/** The parts of an object that must stay as they are. */
function stateOf(object: Json): Json {
  if (object === undefined) return undefined;
  const { uid, labels, deletionTimestamp, ownerReferences } = object.metadata;
  const { data, spec, status } = object;
  const run = { uid, deletionTimestamp, phase: status?.phase, container: status?.containerStatuses?.[0].state };
  return { labels, ownerReferences, data, spec, podIP: status?.podIP, run };
}
