import { createServer } from 'node:net';
import { type IngressNodeChoice, isIngressNode } from '../apimachinery/balsa/ingress-nodes.ts';
import { servingLabel } from '../apimachinery/ingress-class.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder, type EventRecorder } from '../client/event-recorder.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { inBackground } from '../lib/uncaught-errors.ts';
import { EndpointReachability } from '../node-loss/rules/endpoint-reachability.ts';
import type { Reachability } from '../node-loss/rules/reachability.ts';
import { createCa, issue } from '../transport/tls/certificate.ts';
import { ChallengeWatch } from './acme-challenges.ts';
import { withoutUsedCertificates } from './certificates.ts';
import { digest, socketName } from './encoding.ts';
import { ExternalNames } from './external-names.ts';
import { Haproxy, type HaproxyOptions, NotInstalled } from './haproxy.ts';
import { externalsOf, NetworkPolicies } from './network-policies.ts';
import { PortUsers } from './port-users.ts';
import { onChange, ReferencedObjects, type References } from './referenced-objects.ts';
import {
  type Endpoint,
  type Listener,
  noRouting,
  ownerKey,
  type Problem,
  type Route,
  type Routing,
  roundPauseMs,
  type Socket,
  type Upstream,
} from './routing.ts';
import { type NodeReport, reportAnnotation, type SourceName, servesTheSame, servingNodes } from './serving-nodes.ts';
import { mergeRoutings } from './tenants.ts';
import { endpointsOf } from './upstreams.ts';

export interface RouterOptions extends Omit<HaproxyOptions, 'onLost'>, IngressNodeChoice {
  /** Acts as `system:serviceaccount:kube-system:balsa-ingress`. */
  readonly client: ApiClient;
  /** May read NetworkPolicies, pods and namespaces. */
  readonly policyClient: ApiClient;
  /** May annotate this node, and read its pods. */
  readonly nodeClient: ApiClient;
  readonly nodeName: string;
  /** The sources that this node runs. Where two ask for the same, the first wins. */
  readonly sources: readonly SourceName[];
  /** 0: none. */
  readonly metricsPort: number;
  /** Returns why a Gateway must not listen on a port, if it must not. */
  readonly reserved: (listener: Listener) => string | undefined;
  readonly clusterDns: string;
  readonly clusterDomain: string;
  /** Absent: every node counts as reachable. */
  readonly reachability?: Reachability | undefined;
}

/** Returns undefined until it has read its objects. */
export type RouteSource = (references: References) => Routing | undefined;

/** How long the HAProxy of the last run goes on serving while one source is ready and another is not. */
const sourceTimeoutMs = 120_000;
const maxReportedRejections = 100;

/** Returns why nobody can listen on a port. HAProxy does not start at all if one of its ports is taken. */
const listenError = (port: number, host?: string): Promise<string | undefined> =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error) => resolve(error.message));
    server.listen(port, host, () => server.close(() => resolve(undefined)));
  });

async function selfSignedCertificate(): Promise<string> {
  const now = new Date();
  const { cert, key } = await issue(
    await createCa('Balsa ingress', now),
    { commonName: 'Balsa ingress default certificate', names: ['ingress.local'], usages: ['server'], days: 3650 },
    now,
  );
  return cert + key;
}

const externalNamesOf = (route: Route): string[] => externalsOf(route).map(({ name }) => name);

/** Serves the routes of Ingresses and Gateways with this node's HAProxy, which runs only while there is a listener. */
export class Router {
  readonly #options: RouterOptions;
  readonly #loop: SyncLoop;
  /** Endpoints have a loop of their own: a sync of the routes can wait seconds for its turn, a Secret or a name server. */
  readonly #endpointLoop: SyncLoop;
  readonly #reachability: EndpointReachability | undefined;
  readonly #haproxy: Haproxy;
  readonly #policies: NetworkPolicies;
  readonly #portUsers: PortUsers;
  readonly #references: ReferencedObjects;
  readonly #names: ExternalNames;
  readonly #challenges: ChallengeWatch;
  readonly #recorder: EventRecorder;
  readonly #informers: SharedInformers;
  readonly #nodes: Informer<Node>;
  readonly #sources = new Map<SourceName, RouteSource>();
  /** A source that restarts keeps its routes meanwhile. */
  readonly #routings = new Map<SourceName, Routing>();
  #firstSourceAt: number | undefined;
  #defaultCertificate: string | undefined;
  /** The addresses of external names that were checked against NetworkPolicies. */
  #addresses = new Map<string, readonly string[]>();
  #stopped = false;
  #told = new Set<string>();
  #trouble: string | undefined;
  #misconfigured: string | undefined;

  constructor(options: RouterOptions) {
    const { client, logger, nodeName } = options;
    const { changed } = this;
    const pauseMs = (): number =>
      roundPauseMs([...this.#routings.values()].reduce((sum, { routes }) => sum + routes.length, 0));
    this.#options = options;
    this.#loop = new SyncLoop({
      sync: () => this.#sync(),
      get minInterval() {
        return pauseMs();
      },
      maxInterval: 30_000,
      failure: 'cannot update HAProxy',
      logger,
    });
    this.#endpointLoop = new SyncLoop({
      sync: () => this.#haproxy.updateEndpoints(),
      get minInterval() {
        return pauseMs() / 10;
      },
      maxInterval: 600_000,
      failure: "cannot update HAProxy's endpoints",
      logger,
    });
    const endpointsChanged = (): void => {
      this.#endpointLoop.request();
      changed();
    };
    this.#haproxy = new Haproxy({ ...options, onLost: changed });
    this.#policies = new NetworkPolicies({ ...options, changed });
    this.#portUsers = new PortUsers({ ...options, changed });
    this.#references = new ReferencedObjects(client, logger, changed, endpointsChanged);
    this.#names = new ExternalNames({ ...options, changed });
    this.#challenges = new ChallengeWatch(client, logger, changed);
    this.#recorder = createEventRecorder(client, { component: 'balsa-ingress', host: nodeName, logger });
    this.#informers = createSharedInformers(client, logger);
    this.#nodes = this.#informers.informer(nodes, { labelSelector: servingLabel });
    this.#reachability =
      options.reachability && new EndpointReachability(options.reachability, this.#informers, endpointsChanged);
    const isChosen = (node: Node): boolean => isIngressNode(node, options);
    onChange(this.#nodes, changed, (a, b) => servesTheSame(a, b) && isChosen(a) === isChosen(b));
    inBackground(logger, this.#informers.start().then(changed));
  }

  /** A source calls this when it would return another routing. */
  readonly changed = (): void => this.#loop.request();

  /** Returns the function to call when the source stops. */
  addSource(name: SourceName, source: RouteSource): () => void {
    this.#sources.set(name, source);
    this.changed();
    return () => this.#sources.delete(name);
  }

  /** The current problem, for `balsactl status`. */
  problem(): string | undefined {
    return this.#loop.problem ?? this.#trouble;
  }

  /** Why HAProxy does not answer. */
  silence(): string | undefined {
    return this.#haproxy.silence();
  }

  /** A Gateway's port or an IngressClass that cannot be served. The other routes work. */
  configurationProblems(): ComponentStatus[] {
    const message = this.#misconfigured;
    return message === undefined
      ? []
      : [
          {
            name: 'configuration',
            state: 'unhealthy',
            restarts: 0,
            message,
            cause: 'the port of a Gateway, or an IngressClass, cannot be served',
          },
        ];
  }

  /** Leaves HAProxy running. */
  async stop(): Promise<void> {
    this.#stopped = true;
    const parts = [this.#loop, this.#endpointLoop, this.#references, this.#policies, this.#portUsers, this.#informers];
    await Promise.all(parts.map((part) => part.stop()));
    this.#reachability?.watch.stop();
    await this.#names.follow(new Set());
    await this.#challenges.stop();
    this.#haproxy.release();
    await this.#recorder.flush();
  }

  /**
   * A node that is not chosen has no routes. That ends its HAProxy and its watches of Secrets, and so removes the keys
   * from its disk and its checkpoint. Returns undefined while the choice is unknown, and once stopped.
   */
  async #readSources(): Promise<(readonly [SourceName, Routing | undefined])[] | undefined> {
    const { nodeName, sources, onlyLabelledNodes } = this.#options;
    if (onlyLabelledNodes && !this.#nodes.hasSynced()) return undefined;

    return this.#references.read((references) =>
      isIngressNode(this.#nodes.lister.get(nodeName), this.#options)
        ? [...this.#sources].map(([name, source]) => [name, source(references)] as const)
        : sources.map((name) => [name, noRouting] as const),
    );
  }

  async #sync(): Promise<void> {
    const read = await this.#readSources();
    if (read === undefined) return;
    this.#followNodesOfEndpoints();
    for (const [name, routing] of read) if (routing !== undefined) this.#routings.set(name, routing);
    if (this.#routings.size === 0 || this.#waitsForSource()) return;

    const { routings, closed, held } = await this.#withOpenPorts();
    const { conflicts, problems: ofMerge, ...merged } = mergeRoutings([...routings.values()]);
    const routing = await this.#withExternalNames({ ...merged, problems: [] });
    if (this.#stopped) return;
    const local: Problem[] = closed.map(({ listener: { owner, port }, why }) => ({
      owner,
      reason: 'PortUnavailable',
      message: `port ${port} is not served: ${why}`,
    }));
    const challenges = this.#challenges.read(routing.listeners);
    let failure: unknown;
    try {
      await this.#apply(routing, held, challenges);
    } catch (error) {
      failure = error;
      const message = error instanceof NotInstalled ? error.message : 'HAProxy cannot be updated: see balsactl status';
      for (const { owner } of routing.listeners) local.push({ owner, reason: 'NotServed', message });
    }
    const ofCluster = [
      ...[...routings.values()].flatMap(({ problems }) => problems),
      ...this.#haproxy.rejections.problems,
    ].find(({ owner }) => owner.kind === 'IngressClass');
    const closedOf = (source: SourceName): Problem | undefined =>
      local[closed.findIndex((one) => one.source === source)];
    const trouble = failure instanceof NotInstalled ? failure.message : closedOf('ingress')?.message;
    const misconfigured = (closedOf('gateway') ?? ofCluster)?.message;
    for (const message of [trouble, misconfigured])
      if (message !== undefined && message !== this.#trouble && message !== this.#misconfigured)
        this.#options.logger.warn(message);
    [this.#trouble, this.#misconfigured] = [trouble, misconfigured];

    for (const route of routing.routes)
      for (const { problem } of externalNamesOf(route).map((name) => this.#names.get(name)))
        if (problem !== undefined) local.push({ owner: route.owner, reason: 'NameNotResolved', message: problem });
    this.#tell(routings, { ...merged, problems: ofMerge }, [
      ...local,
      ...routing.problems,
      ...this.#haproxy.rejections.problems,
    ]);
    const listening = new Set(failure === undefined ? routing.listeners.map(({ port }) => port) : this.#haproxy.ports);
    const portsOf = (listeners: readonly Listener[]): number[] =>
      [...new Set(listeners.map(({ port }) => port))].sort((a, b) => a - b);
    const served = ({ listeners }: Routing): number[] =>
      portsOf(listeners.filter(({ port, address }) => !address && listening.has(port)));
    const sockets = routing.listeners.filter(({ port, address }) => address && listening.has(port)).map(socketName);
    const ofIngress = this.#routings.get('ingress') ?? noRouting;
    const [http = 0, https = 0] = [false, true].map(
      (tls) => ofIngress.listeners.find((one) => one.tls === tls)?.port ?? 0,
    );
    this.#report({
      ports: Object.fromEntries([...routings].map(([name, own]) => [name, served(own)])),
      ...(http + https > 0 && (http !== 80 || https !== 443) && { ingressPorts: { http, https } }),
      ...(sockets.length > 0 && { sockets: [...new Set(sockets)].sort() }),
      ...(this.#options.bindAddresses?.length && { bindAddresses: this.#options.bindAddresses }),
      unavailable: portsOf(closed.flatMap(({ source, listener }) => (source === 'gateway' ? listener : []))),
      rejected: this.#haproxy.rejections.owners.slice(0, maxReportedRejections),
      ...(conflicts.length > 0 && { conflicts: conflicts.slice(0, maxReportedRejections) }),
      ...(challenges && failure === undefined && { challenges: challenges.map(digest) }),
    });
    if (failure !== undefined && !(failure instanceof NotInstalled)) throw failure;
  }

  async #withExternalNames(routing: Routing): Promise<Routing> {
    const names = new Set(routing.routes.flatMap(externalNamesOf));
    await this.#names.follow(names);
    this.#addresses = new Map([...names].map((name) => [name, this.#names.get(name).addresses]));
    const { routes, problems } = await this.#policies.enforce(routing.routes, this.#addresses);
    return { ...routing, routes, problems: [...routing.problems, ...problems] };
  }

  /** Replacing the HAProxy of the last run before every source is ready would drop routes that it serves. */
  #waitsForSource(): boolean {
    if (this.#routings.size === this.#options.sources.length || this.#haproxy.running) return false;
    this.#firstSourceAt ??= performance.now();
    return performance.now() - this.#firstSourceAt < sourceTimeoutMs && this.#haproxy.ports.length > 0;
  }

  /** Each source's routing without the ports that this node cannot give it. */
  async #withOpenPorts(): Promise<{
    routings: Map<SourceName, Routing>;
    closed: { source: SourceName; listener: Listener; why: string }[];
    held: readonly number[];
  }> {
    const held = this.#haproxy.ports;
    const errors = new Map<number, string | undefined>();
    const routings = new Map<SourceName, Routing>();
    const closed = [];
    for (const source of this.#options.sources) {
      const routing = this.#routings.get(source) ?? noRouting;
      const open = new Set<string>();
      for (const listener of routing.listeners) {
        const { port } = listener;
        const reserved = source === 'gateway' ? this.#options.reserved(listener) : undefined;
        if (reserved === undefined && !errors.has(port))
          errors.set(port, await this.#portError(port, held.includes(port), source));
        const why = reserved ?? errors.get(port);
        if (why === undefined) open.add(socketName(listener));
        else closed.push({ source, listener, why });
      }
      const isOpen = (socket: Socket): boolean => open.has(socketName(socket));
      routings.set(source, {
        listeners: routing.listeners.filter(isOpen),
        routes: routing.routes.filter(isOpen),
        boundaries: routing.boundaries.filter(isOpen),
        certificates: routing.certificates.filter(isOpen),
        problems: routing.problems,
      });
    }
    if (errors.size === 0) await this.#portUsers.unwatch();
    return { routings, closed, held };
  }

  async #portError(port: number, isHeld: boolean, source: SourceName): Promise<string | undefined> {
    const conflict = await this.#portUsers.conflict(port, isHeld);
    if (conflict !== undefined || isHeld) return conflict;
    const { bindAddresses = [] } = this.#options;
    let error: string | undefined;
    for (const address of bindAddresses.length > 0 ? bindAddresses : [undefined])
      error ??= await listenError(port, address);
    if (error?.includes('EADDRNOTAVAIL')) return `${error}; name an address of this host in --ingress-bind-address`;
    const setting = source === 'gateway' ? "the listener's port" : '--ingress-http-port or --ingress-https-port';
    return error && `${error}; stop the program that ss -ltnp names there, or change ${setting}`;
  }

  async #apply(routing: Routing, held: readonly number[], challenges?: readonly string[]): Promise<void> {
    if (routing.listeners.length === 0) {
      this.#haproxy.rejections.without(routing);
      return this.#haproxy.stop();
    }
    const { metricsPort, logger } = this.#options;
    const taken =
      metricsPort === 0 || held.includes(metricsPort) ? undefined : await listenError(metricsPort, '127.0.0.1');
    if (taken !== undefined && !this.#haproxy.running) logger.warn({ err: taken }, "HAProxy's metrics are not served");
    this.#defaultCertificate ??= await selfSignedCertificate();
    // A later update of the endpoints must not bring in external addresses that were not checked for these routes.
    const addresses = this.#addresses;
    await this.#haproxy.apply(routing, {
      metricsPort: taken === undefined ? metricsPort : 0,
      defaultCertificate: this.#defaultCertificate,
      challenges,
      endpointsOf: (upstream) => this.#endpointsOf(upstream, addresses),
    });
  }

  #endpointsOf(
    { endpoints, service, external }: Upstream,
    addresses: ReadonlyMap<string, readonly string[]>,
  ): readonly Endpoint[] {
    if (external !== undefined)
      return (addresses.get(external.name) ?? []).map((address) => ({ address, port: external.port }));

    const slices = service && this.#references.currentSlicesOf(service.key);
    return service && slices ? endpointsOf(service.portName, slices, this.#reachability?.isReachable) : endpoints;
  }

  #followNodesOfEndpoints(): void {
    const reachability = this.#reachability;
    const endpoints = this.#references.usedSlices().flatMap((slice) => slice.endpoints ?? []);
    reachability?.watch.follow(new Set(endpoints.flatMap((endpoint) => reachability.nodeOf(endpoint) ?? [])));
  }

  /** Every node finds the same problems in the objects, so only the first Ready one records them. Each records its own. */
  #tell(routings: ReadonlyMap<SourceName, Routing>, merged: Routing, local: readonly Problem[]): void {
    const { nodeName } = this.#options;
    const chosen = this.#nodes.lister.list().filter((node) => isIngressNode(node, this.#options));
    const earlier = servingNodes(chosen).filter(({ name }) => name < nodeName);
    const common = [...routings].flatMap(([source, { problems }]) =>
      earlier.some(({ report }) => report?.ports[source] !== undefined) ? [] : problems,
    );
    const isMergeTold = earlier.some(({ report }) => [...routings.keys()].every((source) => report?.ports[source]));
    const own = local.map((problem) => ({ ...problem, message: `node ${nodeName}: ${problem.message}` }));
    const current = new Set<string>();
    const problems = [...common, ...(isMergeTold ? [] : merged.problems), ...own];
    for (const { owner, reason, message, rival } of withoutUsedCertificates(problems, merged.certificates)) {
      const key = `${ownerKey(owner)} ${owner.metadata?.uid} ${reason} ${message}`;
      if (!this.#told.has(key) && !current.has(key))
        this.#recorder.event(owner, 'Warning', reason, message, rival && { related: rival });
      current.add(key);
    }
    this.#told = current;
  }

  #report(report: NodeReport): void {
    const { nodeClient, nodeName: name } = this.#options;
    const node = this.#nodes.lister.get(name);
    const text = JSON.stringify(report);
    if (node === undefined || node.metadata.annotations?.[reportAnnotation] === text) return;
    // Not awaited: routes must follow their endpoints also while no server answers. The next sync tries again.
    nodeClient
      .patch(nodes, { name }, { metadata: { annotations: { [reportAnnotation]: text } } }, { type: 'merge' })
      .catch((error) => this.#options.logger.warn({ err: errorMessage(error) }, 'cannot report what HAProxy serves'));
  }
}
