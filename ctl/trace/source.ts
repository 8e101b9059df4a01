import type { RecordedChange } from '../../daemon/apimachinery/balsa/history.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import { resourcePath } from '../../daemon/client/resource-path.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type { ControlApi } from '../client/api-client.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import { historyPages, NoHistoryError } from '../history/pages.ts';

export interface Revision<T> extends Omit<RecordedChange, 'object'> {
  readonly object?: T | undefined;
  readonly before?: T | undefined;
}

/** An object that changes all the time is not read further back than this. */
const maxPages = 25;

/** Reads one namespace for a trace. What the caller may not read, or the server does not keep, becomes a note. */
export class Source {
  readonly #api: ControlApi;
  readonly namespace: string;
  readonly notes = new Set<string>();
  /** By the server's clock, once it has told it. */
  now: number = Date.now();

  constructor(api: ControlApi, namespace: string) {
    this.#api = api;
    this.namespace = namespace;
  }

  get<T extends KubernetesObject>(resource: Resource<T>, name: string): Promise<T> {
    return this.#api.get(resource, { namespace: this.namespace, name });
  }

  /** Undefined if it is gone or forbidden. */
  find<T extends KubernetesObject>(resource: Resource<T>, name: string): Promise<T | undefined> {
    return this.get(resource, name).catch((error: unknown) =>
      isNotFound(error) ? undefined : this.#ifForbidden(error, resource),
    );
  }

  /** Returns undefined if the user may not list the resource. */
  list<T extends KubernetesObject>(
    resource: Resource<T>,
    selectors: { readonly labelSelector?: string; readonly fieldSelector?: string } = {},
  ): Promise<readonly T[] | undefined> {
    const listing = this.#api.items(resource, { ...selectors, namespace: this.namespace });
    return listing.catch((error: unknown) => this.#ifForbidden(error, resource));
  }

  /** Returns an object's revisions, oldest first, from the newest that `isStart` accepts; or all that there are. */
  async revisions<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    isStart: (revision: Revision<T>) => boolean,
  ): Promise<Revision<T>[]> {
    let revisions: Revision<T>[] = [];
    let pages = 0;
    const path = resourcePath(resource, { namespace: this.namespace, name });
    try {
      for await (const page of historyPages(this.#api.text, path, {})) {
        const { changes, previous, warnings } = page;
        this.now = Date.parse(page.now);
        for (const warning of warnings) this.notes.add(warning);
        const older = changes.map(
          (change, index) => ({ ...change, before: (changes[index - 1] ?? previous)?.object }) as Revision<T>,
        );
        const start = older.map(isStart).lastIndexOf(true);
        revisions = [...older.slice(Math.max(start, 0)), ...revisions];
        if (start !== -1 || ++pages === maxPages) break;
      }
    } catch (error) {
      if (error instanceof NoHistoryError || hasStatus(error, grpcStatus.invalidArgument))
        this.notes.add(errorMessage(error));
      else this.#ifForbidden(error, resource);
    }
    return revisions;
  }

  #ifForbidden(error: unknown, { resource }: Pick<Resource, 'resource'>): undefined {
    if (!isForbidden(error)) throw error;
    this.notes.add(`you may not read ${resource}, so their steps are missing`);
    return undefined;
  }
}
