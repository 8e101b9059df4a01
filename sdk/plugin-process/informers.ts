import type { Resource } from '../../daemon/apimachinery/resource.ts';
import type { ApiClient, ListOptions } from '../../daemon/client/api-client.ts';
import type { SharedInformers } from '../../daemon/client/informer.ts';
import { createSharedInformers } from '../../daemon/client/shared-informers.ts';
import { systemClock } from '../../daemon/lib/clock.ts';
import { createLogger } from '../../daemon/lib/logger.ts';
import type { Fault } from '../../daemon/plugins/fault.ts';
import type { Retries } from './retries.ts';

/** Tells balsad of an error that the process survives. */
export type Report = (what: string, error: unknown) => Fault;

/** Nothing says that a watch was accepted, but a refusal comes sooner than this. */
const acceptedAfterMs = 1000;
/** Short, because admission calls fail until the informer notices the right or the CRD that it lacked. */
const backoff = { initialMs: 800, maxMs: 2000 };

const informerKey = ({ resource, group }: Resource, options: ListOptions = {}): string =>
  [resource, group, options.namespace, options.labelSelector, options.fieldSelector].join('\n');

/** Returns informers that report their failures. They retry for ever, so the plug-in itself sees only a wait or a stale cache. */
export function reportingInformers(client: ApiClient, retries: Retries, report: Report): SharedInformers {
  const fail = (verb: string, resource: Resource, options: ListOptions | undefined, error: unknown): never => {
    retries.failed(informerKey(resource, options), report(`cannot ${verb} ${resource.resource}`, error));
    throw error;
  };
  const reporting: ApiClient = {
    ...client,
    onInformer: (resource, options) => () => retries.succeeded(informerKey(resource, options)),
    list: (resource, options) =>
      client.list(resource, options).catch((error) => fail('list', resource, options, error)),
    async *watch(resource, options) {
      const cancel = systemClock.after(acceptedAfterMs, () => retries.succeeded(informerKey(resource, options)));
      try {
        yield* client.watch(resource, options);
      } catch (error) {
        fail('watch', resource, options, error);
      } finally {
        cancel();
      }
    },
  };
  return createSharedInformers(reporting, createLogger('sdk', 'silent'), {
    backoff,
    onHandlerError: (resource, error) => report(`a handler of ${resource.resource}`, error),
  });
}
