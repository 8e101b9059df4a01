import { setTimeout as delay } from 'node:timers/promises';
import { apiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { BackgroundWork } from '../../lib/background-work.ts';
import type { AuthorizedResource } from '../authorization/authorizer.ts';
import { joinRequestBatch } from '../filters/request-batch.ts';
import type { RequestInfo } from '../filters/request-info.ts';
import type { PriorityAndFairness } from './priority-and-fairness.ts';

/** A rejected request is tried again as client-go does after a 429 with `Retry-After: 1`. */
const retries = { most: 10, afterMs: 1000 };
const noQuery = new URLSearchParams();

/** Priority and fairness for the requests of one in-process client. */
export class InProcessFlow {
  readonly #fairness: PriorityAndFairness;
  readonly #identity: Identity;
  readonly #background: BackgroundWork | undefined;

  /** `background`: each request first waits for a time slice there, without holding a seat. */
  constructor(fairness: PriorityAndFairness, identity: Identity, background?: BackgroundWork) {
    this.#fairness = fairness;
    this.#identity = identity;
    this.#background = background;
  }

  /** Resolves when this client may use the thread. */
  turn(): Promise<void> {
    return this.#background?.turn(this.#identity.name) ?? joinRequestBatch();
  }

  /** Waits for a seat and returns the function that releases it. Throws `TooManyRequests` when the retries are used up. */
  async enter(verb: string, target: AuthorizedResource): Promise<() => void> {
    const identity = this.#identity;
    const { group, version, resource, subresource, namespace, name } = target;
    const about = { group, version, resource, subresource, namespace, name, rest: '', legacyWatch: false };
    const info: RequestInfo = { verb, path: '', query: noQuery, resource: about };
    // Each bound pod costs its node several requests. Binding faster than those are served ends in a storm of retries.
    if (subresource === 'binding') await this.#fairness.untilNodesAreServed();
    for (let retry = 0; ; retry++) {
      await this.turn();
      const flow = this.#fairness.classify(identity, info);
      const seat = await this.#fairness.enter(flow, 1, { identity, info, gone: () => undefined });
      if (typeof seat !== 'string') return seat;
      if (retry === retries.most) {
        throw apiError('TooManyRequests', `priority level ${flow.level.name} rejected the request: ${seat}`);
      }
      await delay(retries.afterMs);
    }
  }
}
