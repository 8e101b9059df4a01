import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import type { WebSocket } from 'ws';
import { repeat } from '../../daemon/lib/periodic.ts';
import { apiOf } from '../client/api-client.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { isForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { consumptionOf, nodeMetrics } from '../objects/resource-metrics.ts';
import { acceptsConnection } from '../why/index.ts';
import { diagnosedKinds, findProblems } from './diagnosis.ts';
import { failureText } from './failure.ts';
import { resourceOf } from './kinds.ts';
import { Mirror } from './mirror.ts';
import { PortProbes } from './port-probes.ts';
import { type ClusterUpdate, type Connection, type Health, plotSeconds, type Row, type Sample } from './protocol.ts';
import { rowFacts } from './rows.ts';
import { type Judged, readJudgement, readServers } from './servers.ts';
import { buildRows } from './topology.ts';

export interface ClusterViewOptions {
  readonly client: ControlClient;
  readonly flags: ConnectionFlags;
  /** `only`: the one namespace to show. `fallback`: the one to show of a resource that the user may not list in all. */
  readonly scope: { readonly only: string | undefined; readonly fallback: string };
  readonly identity: Pick<Connection, 'user' | 'server'>;
  readonly stopped: AbortSignal;
}

/** The parts of an update that are sent whole. */
type Parts = Pick<ClusterUpdate, 'connection' | 'namespaces' | 'servers' | 'problems' | 'metrics'>;

/** Changes within this time reach the page as one message. */
const batchMs = 250;
const pollMs = 5000;
/** The server lists all pods for each of these polls. */
const judgementMs = 60_000;
/** Some causes depend on time alone, such as a pod that has been starting for too long. */
const diagnosisMs = { afterChange: 1500, otherwise: 5000 };

const listed = (words: readonly string[]): string => new Intl.ListFormat('en', { type: 'disjunction' }).format(words);

/** The cluster state that the overview and the graph show. The class watches the cluster once, for any number of pages. */
export class ClusterView {
  readonly #options: ClusterViewOptions;
  readonly #mirrors: readonly Mirror[];
  readonly #shown: readonly Mirror[];
  #rows: ReadonlyMap<string, Row> = new Map();
  #parts: Parts = {};
  #samples: readonly Sample[] = [];
  #unhealthy: ReadonlyMap<string, Health> = new Map();
  readonly #probes = new PortProbes((pod, port) => acceptsConnection(this.#options.client, pod, port));
  #serverProblem: string | undefined;
  #judged: Judged | undefined;
  #builtVersion = -1;
  #diagnosed = { version: -1, at: Number.NEGATIVE_INFINITY };

  constructor(options: ClusterViewOptions) {
    this.#options = options;
    const { client, flags, scope, stopped: signal } = options;
    setMaxListeners(0, signal);
    this.#mirrors = [...new Set([...Object.keys(rowFacts), ...diagnosedKinds])].map(resourceOf).map((resource) => {
      const inScope = scope.only === undefined ? [undefined, scope.fallback] : [scope.only];
      // Most events are Normal ones, which explain no fault.
      const fieldSelector = resource.kind === 'Event' ? 'type=Warning' : undefined;
      return new Mirror(client, resource, {
        namespaces: resource.namespaced ? inScope : [undefined],
        fieldSelector,
        signal,
      });
    });
    this.#shown = this.#mirrors.filter(({ resource }) => Object.hasOwn(rowFacts, resource.kind));
    void repeat(pollMs, signal, () => this.#measure());
    void repeat(judgementMs, signal, async () => {
      // `readServers` makes the same call, and shows why it fails.
      this.#judged = await readJudgement(client).catch(() => undefined);
    });
    void repeat(pollMs, signal, async () => {
      const { servers, stale } = await readServers(client, flags, this.#judged);
      this.#serverProblem = stale;
      this.#set('servers', servers);
    });
  }

  /** Keeps a page current until it hangs up. A page that reads slowly gets fewer and larger updates, not a backlog. */
  stream(socket: WebSocket, closed: AbortSignal): Promise<void> {
    let sent = { rows: new Map() as ReadonlyMap<string, Row>, parts: {} as Parts, time: 0 };
    return repeat(batchMs, closed, async () => {
      this.#refresh();
      const now = { rows: this.#rows, parts: this.#parts, time: this.#samples.at(-1)?.time ?? 0 };
      const lists = {
        rows: now.rows === sent.rows ? [] : [...now.rows.values()].filter((row) => sent.rows.get(row.id) !== row),
        removed: now.rows === sent.rows ? [] : [...sent.rows.keys()].filter((id) => !now.rows.has(id)),
        samples: this.#samples.filter(({ time }) => time > sent.time),
      };
      const changes = [
        ...Object.entries(lists).filter(([, list]) => list.length > 0),
        ...Object.entries(now.parts).filter(([name, part]) => sent.parts[name as keyof Parts] !== part),
      ];
      sent = now;
      if (changes.length > 0)
        await new Promise((done) => socket.send(JSON.stringify(Object.fromEntries(changes)), done));
    });
  }

  #set<Name extends keyof Parts>(name: Name, part: Parts[Name]): void {
    if (!isDeepStrictEqual(this.#parts[name], part)) this.#parts = { ...this.#parts, [name]: part };
  }

  #refresh(): void {
    const connection = this.#connection();
    if (connection.loaded) {
      if (connection.stale === undefined) this.#diagnose();
      const version = this.#shown.reduce((sum, mirror) => sum + mirror.version, 0);
      if (version !== this.#builtVersion) {
        const objects = this.#shown.flatMap((mirror) => [...mirror.objects.values()]);
        this.#rows = buildRows(objects, this.#unhealthy, this.#rows);
        this.#builtVersion = version;
      }
    }
    this.#set('connection', connection);
  }

  #diagnose(): void {
    const version = this.#mirrors.reduce((sum, mirror) => sum + mirror.version, this.#probes.version);
    const dueAfterMs = version === this.#diagnosed.version ? diagnosisMs.otherwise : diagnosisMs.afterChange;
    if (performance.now() - this.#diagnosed.at < dueAfterMs) return;
    this.#diagnosed = { version, at: performance.now() };
    const portCheck = this.#probes.forSurvey(performance.now());
    const { problems, unhealthy } = findProblems(this.#mirrors, portCheck, this.#parts.servers?.silenced);
    this.#set('problems', problems);
    const namespaces = this.#mirrors.find(({ resource }) => resource.kind === 'Namespace')?.objects.values() ?? [];
    const { only } = this.#options.scope;
    this.#set('namespaces', only === undefined ? [...namespaces].map(({ metadata }) => metadata?.name ?? '') : [only]);
    if (isDeepStrictEqual(unhealthy, this.#unhealthy)) return;
    this.#unhealthy = unhealthy;
    this.#builtVersion = -1;
  }

  #connection(): Connection {
    const { identity, scope } = this.#options;
    const namesOf = (test: (mirror: Mirror) => boolean): string[] =>
      this.#shown.filter(test).map(({ resource }) => resource.resource);
    const narrowed = namesOf(({ state, namespace }) => state !== 'forbidden' && namespace !== undefined);
    const forbidden = namesOf(({ state }) => state === 'forbidden');
    const limits: string[] = [];
    if (scope.only !== undefined) limits.push(`Showing only the namespace ${scope.only}.`);
    else if (narrowed.length > 0) {
      const what = narrowed.includes('pods') ? 'pods' : listed(narrowed);
      limits.push(`You may not list ${what} in all namespaces, so this shows those in ${scope.fallback}.`);
    }
    if (forbidden.includes('pods'))
      limits.push(
        `You may not list pods in ${scope.only ?? scope.fallback}. Name your namespace: balsactl console -n <name>.`,
      );
    else if (forbidden.length > 0) limits.push(`You may not list ${listed(forbidden)}.`);
    return {
      ...identity,
      loaded: this.#mirrors.every(({ state }) => state !== 'loading'),
      stale: this.#serverProblem ?? this.#shown.find(({ state }) => state === 'stale')?.error,
      limits,
    };
  }

  async #measure(): Promise<void> {
    const { client, stopped } = this.#options;
    try {
      const items = await apiOf(client, { signal: stopped }).items(nodeMetrics);
      const time = Math.round(Date.now() / 1000);
      const nodes = items.map(({ metadata, usage }) => {
        const { cpu, memory } = consumptionOf([usage]);
        return [metadata.name, cpu, memory] as const;
      });
      this.#samples = [
        ...this.#samples.filter((old) => old.time > time - plotSeconds && old.time < time),
        { time, nodes },
      ];
      this.#set('metrics', {});
    } catch (error) {
      const unavailable = isForbidden(error)
        ? 'You may not read the metrics of nodes.'
        : `No metrics: ${failureText(error)}`;
      this.#set('metrics', { unavailable });
    }
  }
}
