// The applications on one cluster, with their clients.
import { chmodSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Node, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import type { Application } from '../../harness/applications/application.ts';
import { memcached, redis } from '../../harness/applications/caches.ts';
import { Client } from '../../harness/applications/client.ts';
import type { Address } from '../../harness/applications/connection.ts';
import { mariadb } from '../../harness/applications/mariadb.ts';
import { exporter, prometheus } from '../../harness/applications/monitoring.ts';
import { mosquitto } from '../../harness/applications/mosquitto.ts';
import { dump, postgres } from '../../harness/applications/postgres.ts';
import { sqlite } from '../../harness/applications/sqlite.ts';
import { blog, homepage, hostNameOf, traefik, traefikNodePort, wiki } from '../../harness/applications/web.ts';
import type { Write } from '../../harness/applications/writes.ts';
import { sh } from '../../harness/commands.ts';
import type { Random } from '../simulation/random.ts';
import type { Cluster } from './cluster.ts';
import { namespaceOf, nfsVolume, objectsOf } from './manifests.ts';
import type { YearSite } from './site.ts';

export const applications: readonly Application[] = [
  ...[postgres, mariadb, redis, sqlite, mosquitto, memcached],
  ...[wiki, blog, homepage, prometheus, exporter, dump, traefik],
];

/** Helm installs these, and kubectl the others. */
export const helmReleases: readonly Application[] = [postgres, redis, wiki];

/** Longer than Kubernetes keeps a node tainted after disk pressure, with a container's longest back-off. */
const patienceMs = 720_000;

export interface Watched {
  readonly application: Application;
  /** It makes a new connection for each write. */
  readonly client: Client;
  /** It keeps its connection. Web applications have none. */
  readonly keeper?: Client;
  /** The IDs of lost writes that are excused or have been reported. */
  readonly missing: Set<string>;
}

const holds = ({ status }: Pod | Node, type: string): boolean =>
  status?.conditions?.some((one) => one.type === type && one.status === 'True') ?? false;
const hasEnded = ({ status }: Pod): boolean => status?.phase === 'Succeeded' || status?.phase === 'Failed';

export class Stack<Kind extends Cluster = Cluster> {
  readonly cluster: Kind;
  readonly site: YearSite;
  readonly applications: readonly Application[];
  readonly watched: Watched[] = [];
  readonly #certificate: { cert: string; key: string };

  constructor(cluster: Kind, chosen = applications) {
    this.cluster = cluster;
    this.site = cluster.site;
    this.applications = [...cluster.addOns, ...chosen];
    const { share } = this.site;
    sh(
      `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -keyout key -out cert \\
        -subj /CN=home -addext 'subjectAltName=DNS:${hostNameOf('*')}' 2>&1`,
      share,
    );
    this.#certificate = {
      cert: readFileSync(join(share, 'cert'), 'utf8'),
      key: readFileSync(join(share, 'key'), 'utf8'),
    };
  }

  /** User-mode Linux needs ten times the CPU time for a connection, so its clients come less often. */
  get pauseMs(): number {
    return this.site.options.hasOwnKernels ? 4000 : 1000;
  }

  #isBehindTraefik({ service }: Application): boolean {
    if (service?.exposedBy === 'Ingress') return !this.cluster.hasIngressProxy;
    return service?.exposedBy === 'Traefik' && this.applications.includes(traefik);
  }

  #nasDirectory({ name }: Application): string {
    return join(this.site.options.nas, `${this.site.options.name}-${name}`);
  }

  #addressesOf(application: Application): Address[] {
    const { port, exposedBy } = application.service!;
    const tls = { servername: hostNameOf(application.name), ca: this.#certificate.cert };
    const web = { port: this.#isBehindTraefik(application) ? traefikNodePort : 443, tls };
    const ways = { 'node port': { port: nodePortOf(application) }, 'host port': { port }, Ingress: web, Traefik: web };
    return this.site.hosts.map((host) => ({ host: host.namespace.address, ...ways[exposedBy] }));
  }

  /** `random` chooses the nodes of the volumes. */
  async deploy(random: Random): Promise<void> {
    const { site, cluster } = this;
    const objects: object[] = [];
    const charts = new Map<string, object[]>();
    for (const application of this.applications) {
      const home = application.storage === 'claim' ? random.pick(site.hosts) : site.hosts[0]!;
      let volume: Awaited<ReturnType<Cluster['provide']>> = { storageClassName: '', objects: [] };
      if (application.storage === 'claim') volume = await cluster.provide(application, home);
      if (application.storage === 'NFS claim') {
        const path = this.#nasDirectory(application);
        mkdirSync(path);
        chmodSync(path, 0o777);
        volume.objects.push(nfsVolume(application, site.address, path));
      }
      const surroundings = {
        storageClassName: volume.storageClassName,
        home: home.name,
        nodePort: nodePortOf(application),
        isBehindTraefik: this.#isBehindTraefik(application),
        keepsOneWriter: cluster.keepsOneWriter,
        certificate: this.#certificate,
      };
      objects.push(...volume.objects, namespaceOf(application));
      if (helmReleases.includes(application)) charts.set(application.name, objectsOf(application, surroundings));
      else objects.push(...objectsOf(application, surroundings));
    }
    await site.apply(objects);
    for (const [name, templates] of charts) await site.installChart(name, templates);
  }

  startClients(): void {
    for (const application of this.applications) {
      const { service } = application;
      if (service === undefined) continue;
      const start = (keepsConnection: boolean): Client => {
        const client = new Client(service, () => this.#addressesOf(application), {
          keepsConnection,
          pauseMs: this.pauseMs,
        });
        void client.run();
        return client;
      };
      const keeper = application.storage && service.exposedBy.endsWith('port') ? start(true) : undefined;
      this.watched.push({ application, client: start(false), keeper, missing: new Set() });
    }
  }

  stopClients(): void {
    for (const { client, keeper } of this.watched.splice(0)) for (const one of [client, keeper]) one?.stop();
  }

  /** Keeps the clients of some applications from writing until `work` has ended. */
  async withoutWrites<T>(watched: readonly Watched[], work: () => Promise<T>): Promise<T> {
    const clients = watched.flatMap(({ client, keeper }) => (keeper ? [client, keeper] : [client]));
    for (const client of clients) client.isPaused = true;
    try {
      return await work();
    } finally {
      for (const client of clients) client.isPaused = false;
    }
  }

  writesOf({ application, client, keeper }: Watched): Write[] {
    const own = application.ownWrites?.(this.#nasDirectory(application)) ?? [];
    return [...client.writes, ...(keeper?.writes ?? []), ...own];
  }

  /** The application itself, and those without which its client gets no answer. */
  partsOf(application: Application): string[] {
    const proxy = this.#isBehindTraefik(application) ? [traefik.name] : [];
    return [application.name, ...(application.needs ?? []), ...proxy];
  }

  async pods(): Promise<Pod[]> {
    const { items } = JSON.parse(await this.site.kubectl('get pods --all-namespaces -o json'));
    return items.filter((pod: Pod) => !hasEnded(pod));
  }

  /** Resolves when each application has answered a request that was sent from now on. */
  async awaitAnswers(): Promise<void> {
    const since = Date.now();
    const check = () => {
      const silent = this.watched.filter(({ client }) => !client.hasWrittenSince(since));
      const reasons = silent.map(
        ({ application, client }) => `${application.name}: ${client.failures.at(-1)?.message}`,
      );
      if (silent.length > 0) throw new Error(reasons.join('\n'));
    };
    await eventuallySucceeds('every application answers', check, patienceMs, 100);
  }

  async awaitNodes(): Promise<void> {
    const check = async () => {
      const names = this.site.hosts.map(({ name }) => name);
      const nodes: Node[] = JSON.parse(await this.site.kubectl('get nodes -o json')).items;
      for (const name of names) {
        const node = nodes.find(({ metadata }) => metadata.name === name);
        if (node === undefined || !holds(node, 'Ready') || holds(node, 'DiskPressure'))
          throw new Error(`${name} is not`);
      }
    };
    await eventuallySucceeds('the nodes are Ready', check, patienceMs, 2000);
  }

  async #checkPods(): Promise<void> {
    const pods = await this.pods();
    for (const { name, kind, spec } of this.applications.filter(({ kind }) => kind !== 'CronJob')) {
      const own = pods.filter(({ metadata }) => metadata.namespace === name);
      const wanted = kind === 'DaemonSet' ? this.site.hosts.length : ((spec as { replicas?: number })?.replicas ?? 1);
      const ready = own.filter((pod) => holds(pod, 'Ready') && !pod.metadata.deletionTimestamp);
      if (own.length !== wanted || ready.length !== wanted)
        throw new Error(`${name} has ${own.length} pods, ${ready.length} of them Ready`);
    }
  }

  /** Resolves when everything works again. */
  async settle(): Promise<void> {
    await this.awaitAnswers();
    await this.awaitNodes();
    await eventuallySucceeds('the pods are Ready', () => this.#checkPods(), patienceMs, 2000);
    await eventuallySucceeds('the cluster is healthy', () => this.cluster.checkHealth(), patienceMs, 5000);
    await this.awaitAnswers();
  }
}

const nodePortOf = (application: Application): number => 30_100 + applications.indexOf(application);
