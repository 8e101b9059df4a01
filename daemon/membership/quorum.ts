import type { Logger } from '../lib/logger.ts';
import type { Startup } from '../lib/startup.ts';
import type { Store } from '../store/store.ts';
import { isTransientStoreError } from './store-retry.ts';

const waiting =
  'waiting for a majority of the servers: are they up? If they have newer CAs than those in pki/etcd here, use balsad rejoin. ' +
  'If their addresses have changed, start balsad with --join <new address of another server>. ' +
  'If they are lost for good, stop balsad and run balsad --cluster-reset';

/** Resolves once the store answers: a server that is started before the others waits for them, however long that takes. */
export async function waitForQuorum(
  store: Pick<Store, 'range' | 'members'>,
  logger: Logger,
  startup: Startup = {},
): Promise<void> {
  for (;;)
    try {
      await store.range({ key: Buffer.from('/') });
      return;
    } catch (error) {
      if (!isTransientStoreError(error)) throw error;
      startup.signal?.throwIfAborted();
      const members = await store.members();
      const servers = members.map(({ name }) => name).join(', ');
      logger.warn({ servers, peerUrls: members.flatMap(({ peerUrls }) => peerUrls) }, waiting);
      startup.onWaiting?.(waiting);
    }
}
