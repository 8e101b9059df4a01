import type { HistoryPage } from '../../daemon/apimachinery/balsa/history.ts';
import { parseExact } from '../../daemon/apimachinery/exact-json.ts';
import { isNotFound } from '../client/errors.ts';

/** Returns the body of a GET of the Kubernetes API, and throws unless the status is 2xx. */
export type GetText = (path: string) => Promise<string>;

export interface PageOptions {
  readonly showSecrets?: boolean | undefined;
  readonly showManagedFields?: boolean;
  /** Only changes before this revision. */
  readonly before?: number | undefined;
}

/** The server ignored `?history`, as extension servers do. */
export class NoHistoryError extends Error {
  override readonly name = 'NoHistoryError';

  constructor() {
    super('the server keeps no history of this resource: the resource is not stored by it');
  }
}

/** Returns the pages of an object's history, newest first. `path` is the object's, such as `/api/v1/nodes/a`. */
export async function* historyPages(get: GetText, path: string, options: PageOptions): AsyncIterable<HistoryPage> {
  let { before } = options;
  for (;;) {
    const query = new URLSearchParams({ history: 'true' });
    if (before !== undefined) query.set('before', String(before));
    if (options.showSecrets === true) query.set('showSecrets', 'true');
    if (options.showManagedFields === true) query.set('showManagedFields', 'true');
    const text = await get(`${path}?${query}`).catch((error: unknown) => {
      // A server with history answers with an empty one for an object that never was.
      throw isNotFound(error) ? new NoHistoryError() : error;
    });
    const page = parseExact(text) as HistoryPage;
    if (page.kind !== 'ObjectHistory' || 'metadata' in page) throw new NoHistoryError();
    yield page;
    before = page.changes[0]?.revision;
    if (!page.more || before === undefined) return;
  }
}
