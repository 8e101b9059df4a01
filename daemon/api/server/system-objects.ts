import { ensureSystemObjects, publishAuthentication, publishServiceRange } from '../bootstrap/bootstrap.ts';
import { reconcileDefaultPolicy } from '../bootstrap/default-policy.ts';
import { startStep } from '../bootstrap/start-step.ts';
import type { ApiContext, ApiNeeds } from './components.ts';

/** Writes the objects that every cluster has: system namespaces, default roles, the Service range and the clients' CAs. */
export async function writeSystemObjects(
  { registry }: ApiNeeds<'registry'>,
  { options, logger, signal, onStop }: ApiContext,
): Promise<void> {
  const step = (write: () => Promise<void>): Promise<void> =>
    startStep(async () => {
      signal.throwIfAborted();
      await write();
    }, logger);
  await step(() => ensureSystemObjects(registry, options.withoutLocalPath));
  await publishServiceRange(registry, options.serviceCidr.split(',')).catch((error: unknown) =>
    // Only for reading: Services get their addresses all the same.
    logger.error({ err: error }, 'cannot publish the Service CIDR'),
  );
  await step(() => reconcileDefaultPolicy(registry));
  await step(() => publishAuthentication(registry, options.tls));
  const unfollow = options.tls.renewals?.(
    () =>
      void publishAuthentication(registry, options.tls).catch((error: unknown) =>
        logger.warn({ err: error }, 'cannot publish the client CAs'),
      ),
  );
  if (unfollow !== undefined) onStop(unfollow);
}
