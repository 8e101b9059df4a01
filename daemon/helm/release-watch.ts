import { listAndWatch } from '../client/list-and-watch.ts';
import { storageOf } from './release-history.ts';
import type { HelmContext } from './run-helm.ts';

/**
 * Follows Helm's records of one driver until `signal` aborts. `onChange` gets the name of a release that has changed, or undefined if
 * any may have. Unlike an informer it keeps no record, each of which holds a whole chart.
 */
export function watchReleases(
  { client, clock, logger, signal }: HelmContext,
  driver: string,
  onChange: (name: string | undefined) => void,
): Promise<void> {
  const resource = storageOf({ driver });
  const options = { labelSelector: 'owner=helm', skipUnreadable: true, metadataOnly: true };
  return listAndWatch({
    async list() {
      const { metadata } = await client.list(resource, { ...options, limit: 1 });
      onChange(undefined);
      return metadata.resourceVersion ?? '';
    },
    watch: (resourceVersion) =>
      client.watch(resource, { ...options, resourceVersion, allowWatchBookmarks: true, signal }),
    onSet: ({ metadata }) => onChange(metadata?.labels?.['name']),
    onDelete: ({ metadata }) => onChange(metadata?.labels?.['name']),
    onError(err) {
      logger.warn({ err, driver }, 'cannot watch the Helm releases; will retry');
      return { relist: true };
    },
    backoff: { initialMs: 1000, maxMs: 60_000 },
    clock,
    signal,
  });
}
