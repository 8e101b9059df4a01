// A node that starts from its checkpoint can bring back a pod that was deleted while the node was off. That pod's
// successor often waits for this very node, because their volume is here. Kubernetes would never have started the old pod
// again, so the two must not meet: the old pod stops before the regular kubelet can start any other.

import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { writtenVolumesOf } from '../../apimachinery/written-volumes.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { unlessAborted } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { retry } from '../../lib/retry.ts';
import { connectRuntime } from '../runtime/cri.ts';
import { isStatic } from '../static-pods/static-mark.ts';
import { stopAllPods } from './stop-all-pods.ts';

/** The pods that a node has run from its checkpoint, and since when, in milliseconds since 1970. */
export interface OfflineRun {
  readonly pods: readonly Pod[];
  readonly since: number;
}

interface Options {
  readonly client: Pick<ApiClient, 'list'>;
  readonly runtimeEndpoint: string;
  readonly nodeName: string;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

const retryMs = 1000;

const hasData = (pod: Pod): boolean => writtenVolumesOf(pod.spec).length > 0;

/** Stops the pods with data that were started from the checkpoint, and that the cluster has deleted. */
export async function stopReplacedPods(run: OfflineRun, options: Options): Promise<void> {
  const { client, runtimeEndpoint, nodeName, signal, logger } = options;
  const suspects = new Set(
    run.pods.filter((pod) => hasData(pod) && !isStatic(pod)).map(({ metadata }) => metadata.uid),
  );
  if (suspects.size === 0) return;

  const bound = await retry(() => client.list(pods, { fieldSelector: `spec.nodeName=${nodeName}` }), {
    intervalMs: retryMs,
    signal,
    onRetry: (err) => logger.warn({ err }, "cannot list this node's pods"),
  });
  for (const { metadata } of bound.items) if (metadata.deletionTimestamp === undefined) suspects.delete(metadata.uid);
  if (suspects.size === 0) return;

  using runtime = connectRuntime(runtimeEndpoint);
  // A pod that has run all along is left to the kubelet, which gives it its whole grace period.
  const restarted = (await runtime.listPodSandboxes())
    .filter(({ metadata, createdAt }) => suspects.has(metadata?.uid) && Number(createdAt) / 1e6 >= run.since)
    .flatMap(({ metadata }) => metadata ?? []);
  if (restarted.length === 0) return;

  const names = restarted.map(({ namespace, name }) => `${namespace}/${name}`);
  logger.warn({ pods: names }, 'these pods were deleted while the node was off: stopping them before others start');
  const uids = restarted.map(({ uid }) => uid);
  const failures = await unlessAborted(stopAllPods(runtime, nodeName, logger, uids), signal);
  if (failures.length > 0) logger.error({ failures }, 'cannot stop deleted pods: the kubelet goes on trying');
}
