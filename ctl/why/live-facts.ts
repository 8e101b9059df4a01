import {
  apiVersionOf,
  type KubernetesObject,
  type ObjectList,
  type Resource,
  withItemTypes,
} from '../../daemon/apimachinery/resource.ts';
import type { Event, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { APIResourceList } from '../../daemon/apimachinery/types/meta-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { queryString, resourcePath } from '../../daemon/client/resource-path.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { KeyedSemaphore } from '../../daemon/lib/semaphore.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { apiOf } from '../client/api-client.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient } from '../client/services.ts';
import { readServerComponents, type ServerComponents } from '../cluster/components.ts';
import { inOrder } from '../objects/event-rows.ts';
import { excerptOfKeptLog, isLogOf, readKeptLogs } from '../objects/kept-logs.ts';
import { inNamespace, list } from '../objects/objects.ts';
import { acceptsConnection, listeningPorts } from './active/pod-ports.ts';
import type { NotChecked } from './explanation.ts';
import {
  type Attempt,
  customResource,
  type Facts,
  type ListeningPort,
  type LogRange,
  type Place,
  type ReadOptions,
  type Selection,
} from './facts.ts';

const { events, pods } = resources;

const parallelReads = 8;
const readTimeoutMs = 30_000;
/** A node that is down must not hold up the answer. */
const logTimeoutMs = 5_000;
const logLines = 5;
const maxLogBytes = 1 << 20;
const maxAttempts = 60;
/** No attempt starts later than this after the first. */
const attemptsMs = 15_000;

/** `read`: only the API. `connect`: also forwarded connections that send nothing. `all`: also commands in pods, and requests. */
export type Reach = 'read' | 'connect' | 'all';

interface Question<T> extends ReadOptions {
  readonly key: string;
  /** Its entry in `notChecked`, if the read fails. */
  readonly what: string;
  readonly isAttempt?: boolean;
  read(): Promise<T>;
}

export interface Settled<T> {
  readonly result: T;
  readonly checked: string[];
  readonly notChecked: NotChecked[];
  /** Objects that could hold a fault were not readable. */
  readonly incomplete: boolean;
  /** The objects that were asked for by name, whether they exist or not. */
  readonly asked: Place[];
}

const ifNotFound =
  <T>(value: T) =>
  (error: unknown): Promise<T> =>
    hasStatus(error, grpcStatus.notFound) ? Promise.resolve(value) : Promise.reject(error);

/** Facts from a server, read with the caller's rights. `settle` runs the checks again until all that they ask for is read. */
export class LiveFacts implements Facts {
  readonly thorough = true;
  readonly isActive: boolean;
  readonly #client: ControlClient;
  readonly #startedAt: number;
  readonly #reach: Reach;
  readonly #connection: ConnectionFlags | undefined;
  readonly #answers = new Map<string, PromiseSettledResult<unknown>>();
  readonly #open = new Map<string, Question<unknown>>();
  readonly #skipped = new Map<string, NotChecked>();
  readonly #checked = new Set<string>();
  readonly #attempted = new Set<string>();
  readonly #asked = new Map<string, Place>();
  #incomplete = false;
  #isQuiet = false;
  #attempts = 0;
  #attemptsEnd: number | undefined;

  constructor(client: ControlClient, startedAt: number, reach: Reach, connection?: ConnectionFlags) {
    this.#connection = connection;
    this.#client = client;
    this.#startedAt = startedAt;
    this.#reach = reach;
    this.isActive = reach === 'all';
  }

  get now(): number {
    return serverTime(this.#startedAt);
  }

  async settle<T>(check: () => T): Promise<Settled<T>> {
    for (;;) {
      for (const record of [this.#skipped, this.#checked, this.#attempted, this.#asked]) record.clear();
      this.#incomplete = false;
      const result = check();
      if (this.#open.size === 0)
        return {
          result,
          checked: [...this.#checked, ...this.#attempted],
          notChecked: [...this.#skipped.values()],
          incomplete: this.#incomplete,
          asked: [...this.#asked.values()],
        };
      // A pending read may show that an attempt is needless.
      const reads = [...this.#open.values()].filter(({ isAttempt }) => !isAttempt);
      const questions = reads.length > 0 ? reads : [...this.#open.values()];
      const turns = new KeyedSemaphore(parallelReads);
      const answers = await Promise.allSettled(questions.map(({ read }) => turns.run('', undefined, read)));
      for (const [index, { key }] of questions.entries()) this.#answers.set(key, answers[index]!);
      this.#open.clear();
    }
  }

  #ask<T>(question: Question<T>): T | undefined {
    const answer = this.#answers.get(question.key);
    if (answer === undefined) this.#open.set(question.key, question);
    else if ('value' in answer) return answer.value as T;
    else if (!question.quiet && !this.#isQuiet) {
      const forbidden = hasStatus(answer.reason, grpcStatus.permissionDenied);
      const details = errorMessage(answer.reason);
      this.skip({ what: question.what, reason: forbidden ? 'forbidden' : details, forbidden }, !question.optional);
    }
    return undefined;
  }

  skip(notChecked: NotChecked, essential: boolean): void {
    this.#skipped.set(notChecked.what, notChecked);
    this.#incomplete ||= essential;
  }

  optionally<T>(check: () => T): T {
    const before = this.#incomplete;
    const result = check();
    this.#incomplete = before;
    return result;
  }

  quietly<T>(check: () => T): T {
    const before = this.#isQuiet;
    this.#isQuiet = true;
    try {
      return check();
    } finally {
      this.#isQuiet = before;
    }
  }

  resourceOf(apiVersion: string, kind: string): Resource | null | undefined {
    const builtIn = Object.values(resources).find((one) => one.kind === kind && apiVersionOf(one) === apiVersion);
    if (builtIn !== undefined) return builtIn;
    if (!/^[a-z\d.-]+\/[a-z\d]+$/.test(apiVersion)) return null;
    const key = `/apis/${apiVersion}`;
    const read = () => this.#json<APIResourceList>(key).then((list) => list.resources, ifNotFound([]));
    const served = this.#ask({ key, what: `the resources of ${apiVersion}`, read });
    const found = served?.find((one) => one.kind === kind && !one.name.includes('/'));
    return found ? customResource(apiVersion, kind, found.name, found.namespaced) : served && null;
  }

  record(what: string): void {
    this.#checked.add(what);
  }

  attempt<T>({ what, run, outcome }: Attempt<T>): T | undefined {
    if (!this.isActive) return undefined;
    const read = async (): Promise<T> => {
      this.#attemptsEnd ??= performance.now() + attemptsMs;
      if (++this.#attempts > maxAttempts || performance.now() > this.#attemptsEnd)
        throw new Error('the limit of active checks is reached; ask about a single object');
      return run(this.#client);
    };
    const result = this.#ask({ key: what, what, optional: true, isAttempt: true, read });
    const text = result === undefined ? undefined : outcome(result);
    if (text !== undefined) this.#attempted.add(`${what}: ${text}`);
    return result;
  }

  #json<T>(path: string): Promise<T> {
    return apiOf(this.#client, { timeoutMs: readTimeoutMs }).json(path);
  }

  async #text(path: string, timeoutMs: number, maxBytes: number): Promise<string> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const { chunk } of this.#client.raw({ path }, { timeoutMs })) {
      bytes += chunk.length;
      if (bytes > maxBytes) throw new Error('its node sends more than was asked for');
      chunks.push(chunk);
    }
    return Buffer.concat(chunks).toString('utf8');
  }

  async #items<T extends KubernetesObject>(path: string): Promise<readonly T[]> {
    return withItemTypes(await this.#json<ObjectList<T>>(path)).items;
  }

  get<T extends KubernetesObject>(
    resource: Resource<T>,
    namespace: string | undefined,
    name: string,
    options: ReadOptions = {},
  ): T | null | undefined {
    if (name === '') return null;
    const key = resourcePath(resource, { namespace, name });
    this.#asked.set(key, { resource, namespace, name });
    return this.#ask({
      ...options,
      key,
      what: `${resource.kind.toLowerCase()}/${name}${inNamespace(namespace)}`,
      read: () => this.#json<T>(key).catch(ifNotFound(null)),
    });
  }

  list<T extends KubernetesObject>(resource: Resource<T>, selection: Selection = {}): readonly T[] | undefined {
    const { namespace, labels, name, nodeName, ...options } = selection;
    if (labels?.isNothing) return [];
    const collection = resourcePath(resource, { namespace });
    const whole = this.#answers.get(collection);
    if (labels !== undefined && whole !== undefined && 'value' in whole)
      return (whole.value as T[]).filter(({ metadata }) => labels.matches(metadata?.labels));
    const fieldSelector = name ? `metadata.name=${name}` : nodeName && `spec.nodeName=${nodeName}`;
    const key = collection + queryString({ labelSelector: labels?.toString(), fieldSelector });
    const everywhere = resource.namespaced && namespace === undefined;
    return this.#ask({
      key,
      what: `${resource.resource}${everywhere ? ' in all namespaces' : inNamespace(namespace)}`,
      ...options,
      // A resource that is not served has no objects.
      read: () => this.#items<T>(key).catch(ifNotFound([])),
    });
  }

  listByName(resource: string, namespace: string, options: ReadOptions = {}): readonly KubernetesObject[] | undefined {
    const what = `${resource}${inNamespace(namespace)}`;
    return this.#ask({ ...options, key: what, what, read: () => list(this.#client, { resource, namespace }) });
  }

  async #events(path: string): Promise<Event[]> {
    return inOrder(await this.#items<Event>(path)).toReversed();
  }

  events({ metadata }: KubernetesObject): readonly Event[] {
    const namespace = metadata?.namespace;
    const fieldSelector = `involvedObject.uid=${metadata?.uid}`;
    const key = resourcePath(events, { namespace }) + queryString({ fieldSelector });
    return this.#ask({ key, what: `events${inNamespace(namespace)}`, read: () => this.#events(key) }) ?? [];
  }

  /** By the kind and name of their object. Without a namespace: those of cluster-scoped objects. */
  #warnings(namespace: string | undefined): ReadonlyMap<string, readonly Event[]> | undefined {
    const fieldSelector = `type=Warning${namespace ? '' : ',involvedObject.namespace='}`;
    const key = resourcePath(events, { namespace }) + queryString({ fieldSelector });
    const read = async (): Promise<Map<string, Event[]>> =>
      Map.groupBy(await this.#events(key), ({ involvedObject: { kind, name } }) => `${kind}/${name}`);
    const index = this.#ask({ key, what: `events${inNamespace(namespace)}`, optional: true, read });
    if (index !== undefined) this.#attempted.add('recent Warning events');
    return index;
  }

  warnings({ kind, metadata: { namespace, name, uid } = {} }: KubernetesObject): readonly Event[] {
    const named = this.#warnings(namespace)?.get(`${kind}/${name}`) ?? [];
    // A kubelet gives its node's name as the uid.
    return named.filter(({ involvedObject }) => [uid, name].includes(involvedObject.uid || uid));
  }

  warningsIn(namespace: string): readonly Event[] {
    return [...(this.#warnings(namespace)?.values() ?? [])].flat();
  }

  logTail(
    { metadata: { namespace, name } }: Pod,
    container: string,
    previous: boolean,
    range: LogRange = {},
  ): readonly string[] | undefined {
    const query = queryString({ container, previous, tailLines: logLines, ...range, limitBytes: maxLogBytes });
    const key = resourcePath(pods, { namespace, name, subresource: 'log' }) + query;
    const read = async (): Promise<string[]> =>
      (await this.#text(key, logTimeoutMs, 2 * maxLogBytes)).split(/\r?\n/).filter((line) => line.trim() !== '');
    return this.#ask({ key, what: `the log of pod/${name}`, optional: true, read });
  }

  keptLog(workload: KubernetesObject): readonly string[] | undefined {
    const key = `the logs of deleted pods${inNamespace(workload.metadata?.namespace)}`;
    const read = () => readKeptLogs(this.#client, workload.metadata?.namespace ?? '');
    const log = this.#ask({ key, what: key, optional: true, read })?.logs.find((one) => isLogOf(workload, one));
    return log && excerptOfKeptLog(log, logLines);
  }

  serverComponents(): ServerComponents | undefined {
    const what = 'the components of the servers';
    const read = (): Promise<ServerComponents> => readServerComponents(this.#client, this.#connection);
    return this.#ask({ key: what, what, quiet: true, read });
  }

  listeningPorts(pod: Pod): readonly ListeningPort[] | undefined {
    if (!this.isActive) return undefined;
    const key = `sockets ${pod.metadata.uid}`;
    const read = (): Promise<ListeningPort[]> => listeningPorts(this.#client, pod);
    // The check falls back to a connection, whose failure is reported.
    return this.#ask({ key, what: key, optional: true, quiet: true, read });
  }

  acceptsConnection(pod: Pod, port: number): boolean | undefined {
    if (this.#reach === 'read' || this.#open.has(`sockets ${pod.metadata.uid}`)) return undefined;
    return this.#ask({
      key: `connect ${pod.metadata.uid} ${port}`,
      what: `whether pod/${pod.metadata.name} listens on port ${port}`,
      optional: true,
      read: () => acceptsConnection(this.#client, pod, port),
    });
  }
}
