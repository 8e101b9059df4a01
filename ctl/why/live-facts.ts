import { status } from '@grpc/grpc-js';
import {
  type KubernetesObject,
  type ObjectList,
  type Resource,
  withItemTypes,
} from '../../daemon/apimachinery/resource.ts';
import type { Event, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { events, pods } from '../../daemon/apimachinery/types/resources.ts';
import { queryString, resourcePath } from '../../daemon/client/resource-path.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import type { ControlClient, RawResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { inOrder } from '../objects/event-rows.ts';
import { list } from '../objects/objects.ts';
import type { NotChecked } from './explanation.ts';
import type { Facts, ListeningPort, ReadOptions, Selection } from './facts.ts';
import { acceptsConnection, listeningPorts } from './pod-ports.ts';

const parallelReads = 8;
const readTimeoutMs = 30_000;
/** A node that is down must not hold up the answer. */
const logTimeoutMs = 5_000;
const logLines = 5;

interface Question<T> extends ReadOptions {
  readonly key: string;
  /** For the list of what was not checked. */
  readonly what: string;
  read(): Promise<T>;
}

type Answer = { readonly value: unknown } | { readonly error: unknown };

const codeOf = (error: unknown): unknown => (error as { code?: unknown }).code;
const inNamespace = (namespace: string | undefined): string => (namespace ? ` in namespace ${namespace}` : '');

const ifNotFound =
  <T>(value: T) =>
  (error: unknown): T => {
    if (codeOf(error) !== status.NOT_FOUND) throw error;
    return value;
  };

/** Facts from a server, read with the caller's rights. `settle` runs the checks again until all that they ask for is read. */
export class LiveFacts implements Facts {
  readonly now: number;
  readonly thorough = true;
  readonly #client: ControlClient;
  readonly #passive: boolean;
  readonly #answers = new Map<string, Answer>();
  readonly #open = new Map<string, Question<unknown>>();
  readonly #skipped = new Map<string, NotChecked>();
  #incomplete = false;

  constructor(client: ControlClient, now: number, passive: boolean) {
    this.#client = client;
    this.now = now;
    this.#passive = passive;
  }

  async settle<T>(check: () => T): Promise<{ result: T; notChecked: NotChecked[]; incomplete: boolean }> {
    for (;;) {
      this.#skipped.clear();
      this.#incomplete = false;
      const result = check();
      if (this.#open.size === 0)
        return { result, notChecked: [...this.#skipped.values()], incomplete: this.#incomplete };
      const queue = this.#open.values();
      const work = async (): Promise<void> => {
        for (const { key, read } of queue)
          this.#answers.set(
            key,
            await read().then(
              (value) => ({ value }),
              (error: unknown) => ({ error }),
            ),
          );
      };
      await Promise.all(Array.from({ length: parallelReads }, work));
      this.#open.clear();
    }
  }

  #ask<T>(question: Question<T>): T | undefined {
    const answer = this.#answers.get(question.key);
    if (answer === undefined) this.#open.set(question.key, question);
    else if ('value' in answer) return answer.value as T;
    else if (!question.quiet) {
      const forbidden = codeOf(answer.error) === status.PERMISSION_DENIED;
      const details = (answer.error as { details?: string }).details ?? errorMessage(answer.error);
      this.skip({ what: question.what, reason: forbidden ? 'forbidden' : details, forbidden }, !question.optional);
    }
    return undefined;
  }

  skip(notChecked: NotChecked, essential: boolean): void {
    this.#skipped.set(notChecked.what, notChecked);
    this.#incomplete ||= essential;
  }

  async #text(path: string, timeoutMs = readTimeoutMs): Promise<string> {
    const call = this.#client.raw({ path }, { deadline: Date.now() + timeoutMs });
    const chunks: Buffer[] = [];
    for await (const { chunk } of call as unknown as AsyncIterable<RawResponse>) chunks.push(chunk);
    return Buffer.concat(chunks).toString('utf8');
  }

  async #items<T extends KubernetesObject>(path: string): Promise<readonly T[]> {
    return withItemTypes(JSON.parse(await this.#text(path)) as ObjectList<T>).items;
  }

  get<T extends KubernetesObject>(
    resource: Resource<T>,
    namespace: string | undefined,
    name: string,
    options: ReadOptions = {},
  ): T | null | undefined {
    if (name === '') return null;
    const key = resourcePath(resource, { namespace, name });
    return this.#ask({
      ...options,
      key,
      what: `${resource.kind.toLowerCase()}/${name}${inNamespace(namespace)}`,
      read: () => this.#text(key).then((text) => JSON.parse(text) as T, ifNotFound(null)),
    });
  }

  list<T extends KubernetesObject>(resource: Resource<T>, selection: Selection = {}): readonly T[] | undefined {
    const { namespace, labels, nodeName, ...options } = selection;
    if (labels?.isNothing) return [];
    const collection = resourcePath(resource, { namespace });
    const whole = this.#answers.get(collection);
    if (labels !== undefined && whole !== undefined && 'value' in whole)
      return (whole.value as T[]).filter(({ metadata }) => labels.matches(metadata?.labels));
    const fieldSelector = nodeName && `spec.nodeName=${nodeName}`;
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

  listByName(resource: string, namespace: string): readonly KubernetesObject[] | undefined {
    const what = `${resource}${inNamespace(namespace)}`;
    return this.#ask({ key: what, what, read: () => list(this.#client, { resource, namespace }) });
  }

  events({ metadata }: KubernetesObject): readonly Event[] {
    const namespace = metadata?.namespace;
    const fieldSelector = `involvedObject.uid=${metadata?.uid}`;
    const key = resourcePath(events, { namespace }) + queryString({ fieldSelector });
    const read = async (): Promise<readonly Event[]> => inOrder(await this.#items<Event>(key)).toReversed();
    return this.#ask({ key, what: `events${inNamespace(namespace)}`, read }) ?? [];
  }

  logTail({ metadata: { namespace, name } }: Pod, container: string, previous: boolean): readonly string[] | undefined {
    const query = queryString({ container, previous, tailLines: logLines, limitBytes: 1 << 20 });
    const key = resourcePath(pods, { namespace, name, subresource: 'log' }) + query;
    const read = async (): Promise<string[]> =>
      (await this.#text(key, logTimeoutMs)).split(/\r?\n/).filter((line) => line.trim() !== '');
    return this.#ask({ key, what: `the log of pod/${name}`, optional: true, read });
  }

  listeningPorts(pod: Pod): readonly ListeningPort[] | undefined {
    if (this.#passive) return undefined;
    const key = `sockets ${pod.metadata.uid}`;
    const read = (): Promise<ListeningPort[]> => listeningPorts(this.#client, pod);
    // The check falls back to a connection, whose failure is reported.
    return this.#ask({ key, what: key, optional: true, quiet: true, read });
  }

  acceptsConnection(pod: Pod, port: number): boolean | undefined {
    if (this.#passive || this.#open.has(`sockets ${pod.metadata.uid}`)) return undefined;
    return this.#ask({
      key: `connect ${pod.metadata.uid} ${port}`,
      what: `whether pod/${pod.metadata.name} listens on port ${port}`,
      optional: true,
      read: () => acceptsConnection(this.#client, pod, port),
    });
  }
}
