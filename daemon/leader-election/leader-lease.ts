import { randomUUID } from 'node:crypto';
import { isApiError } from '../apimachinery/api-error.ts';
import { formatMicroTime } from '../apimachinery/time.ts';
import type { Lease } from '../apimachinery/types/coordination-v1.ts';
import { leases } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { sleepUnlessAborted } from '../lib/bounded-wait.ts';
import { failureOf } from '../lib/components/component.ts';
import { LastingFailure } from '../lib/components/health-checks.ts';
import type { Logger } from '../lib/logger.ts';

/** The Leases that people and dashboards look at to see who leads, and whom the event of a change comes from. */
const eventSources = { 'kube-controller-manager': 'kube-controller-manager', 'kube-scheduler': 'default-scheduler' };
type LeaseName = keyof typeof eventSources;
/** Nothing in Balsa waits for these Leases, and each renewal wears the disk. */
const renewMs = 60_000;
const durationSeconds = 120;
const retryMs = 5000;
const failingAfterMs = 15_000;

export function recordNewLeader(client: ApiClient, name: string, holderIdentity: string, logger: Logger): void {
  const lease = { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata: { namespace: 'kube-system', name } };
  const recorder = createEventRecorder(client, { component: eventSources[name as LeaseName], logger });
  recorder.event(lease, 'Normal', 'LeaderElection', `${holderIdentity} became leader`);
}

/**
 * Shows in these Leases of kube-system which server runs the scheduler and the controllers, until stopped. Who leads is decided
 * elsewhere, so the last holder is not waited for.
 */
export function showLeader(
  client: ApiClient,
  nodeName: string,
  logger: Logger,
  names: readonly LeaseName[] = ['kube-controller-manager', 'kube-scheduler'],
): { stop(): Promise<void> } {
  const holderIdentity = `${nodeName}_${randomUUID()}`;
  const tell = (name: string): void => recordNewLeader(client, name, holderIdentity, logger);
  const write = async (name: string): Promise<void> => {
    const renewTime = formatMicroTime();
    const mine = { holderIdentity, leaseDurationSeconds: durationSeconds, renewTime };
    let known: Lease;
    try {
      known = await client.get(leases, { namespace: 'kube-system', name });
    } catch (error) {
      if (!isApiError(error, 'NotFound')) throw error;
      const spec = { ...mine, acquireTime: renewTime, leaseTransitions: 0 };
      await client.create(leases, { metadata: { namespace: 'kube-system', name }, spec });
      tell(name);
      return;
    }
    const before = known.spec ?? {};
    const isNew = before.holderIdentity !== holderIdentity;
    const since = isNew ? { acquireTime: renewTime, leaseTransitions: (before.leaseTransitions ?? 0) + 1 } : {};
    await client.update(leases, { ...known, spec: { ...before, ...mine, ...since } });
    if (isNew) tell(name);
  };
  const failure = new LastingFailure(logger, failingAfterMs);
  const stopping = new AbortController();
  const renew = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      let waitMs = retryMs;
      try {
        await Promise.all(names.map(write));
        failure.clear();
        // At a whole minute, the writes share a commit of the file system's journal with the node's Lease.
        waitMs = renewMs - (Date.now() % renewMs);
      } catch (error) {
        logger.warn({ err: error }, 'cannot update the leader Leases');
        failure.failed(failureOf('cannot update the leader Leases', error));
      }
      await sleepUnlessAborted(waitMs, stopping.signal, { ref: false });
    }
  };
  const renewing = renew();
  return {
    stop() {
      stopping.abort();
      return renewing;
    },
  };
}
