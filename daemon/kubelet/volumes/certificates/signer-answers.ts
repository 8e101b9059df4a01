import { keyOf } from '../../../apimachinery/object-key.ts';
import type { PodCertificateRequest } from '../../../apimachinery/types/certificates-v1.ts';
import { podcertificaterequests } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { listAndWatch } from '../../../client/list-and-watch.ts';
import { unlessAborted, within } from '../../../lib/bounded-wait.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { inBackground } from '../../../lib/uncaught-errors.ts';

/** The cleaner deletes a request at this age. */
const answerMs = 15 * 60_000;
const backoff = { initialMs: 800, maxMs: 30_000 };

export interface SignerAnswersOptions {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly logger: Logger;
  readonly clock: Clock;
}

/** Sends PodCertificateRequests and waits for their answers. The node's requests are watched only while one is unanswered. */
export class SignerAnswers {
  readonly #options: SignerAnswersOptions;
  /** By the request's key. A deleted request resolves to undefined. */
  readonly #waiting = new Map<string, (answered: PodCertificateRequest | undefined) => void>();
  #watching: AbortController | undefined;

  constructor(options: SignerAnswersOptions) {
    this.#options = options;
  }

  /** Resolves to the request with its answer, or to undefined if none comes. The request must have its name already. */
  async ask(request: PodCertificateRequest, signal: AbortSignal): Promise<PodCertificateRequest | undefined> {
    const { client, clock } = this.#options;
    const { promise: answer, resolve } = Promise.withResolvers<PodCertificateRequest | undefined>();
    // A watch that runs already may show the answer before `create` returns.
    this.#waiting.set(keyOf(request), resolve);
    try {
      signal.throwIfAborted();
      await unlessAborted(client.create(podcertificaterequests, request), signal);
      this.#watching ??= this.#watch();
      return await within(answerMs, unlessAborted(answer, signal), { clock });
    } finally {
      resolve(undefined);
      this.#waiting.delete(keyOf(request));
      if (this.#waiting.size === 0) {
        this.#watching?.abort();
        this.#watching = undefined;
      }
    }
  }

  #watch(): AbortController {
    const { client, nodeName, logger, clock } = this.#options;
    const watching = new AbortController();
    const { signal } = watching;
    const fieldSelector = `spec.nodeName=${nodeName}`;
    const onSet = (request: PodCertificateRequest): void => {
      if (request.status?.conditions?.length) this.#waiting.get(keyOf(request))?.(request);
    };

    const followed = listAndWatch<PodCertificateRequest>({
      async list() {
        const { items, metadata } = await client.list(podcertificaterequests, { fieldSelector, resourceVersion: '0' });
        for (const request of items) onSet(request);
        return metadata.resourceVersion ?? '';
      },
      watch: (resourceVersion) => client.watch(podcertificaterequests, { fieldSelector, resourceVersion, signal }),
      onSet,
      onDelete: (request) => this.#waiting.get(keyOf(request))?.(undefined),
      onError(err) {
        logger.warn({ err }, 'cannot watch PodCertificateRequests; will retry');
        return { relist: true };
      },
      backoff,
      jitter: Math.random,
      clock,
      signal,
    });
    inBackground(logger, followed);
    return watching;
  }
}
