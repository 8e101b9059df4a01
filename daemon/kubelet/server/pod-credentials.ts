import { decodeProtectedHeader } from 'jose';
import { apiServingSigner } from '../../apimachinery/certificate.ts';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import type { Pod, VolumeProjection } from '../../apimachinery/types/core-v1.ts';
import { ifMissing } from '../../lib/errors.ts';
import { hasReached, type RotationStep } from '../../transport/tls/rotation-step.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { type KubeletPaths, volumeDirectory } from '../paths.ts';
import { readBeneath } from '../pod-files/beneath.ts';
import { isRunning } from '../pods/pod-runtime.ts';
import type { PodWorker } from '../pods/pod-worker.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import { configMap, projected } from '../volumes/api-volumes.ts';

/** A pod that stays stale is refreshed no more often than this. */
const retryMs = 2000;
/** The limit of a ConfigMap. */
const maxFileBytes = 1024 * 1024;

interface Wanted {
  readonly step: RotationStep;
  /** The ID of the key that must have signed the tokens; null: any. */
  readonly keyId: string | null;
}

type FileCheck = readonly [path: string, isCurrent: (text: string) => boolean];

function checksOf(
  { serviceAccountToken: token, configMap: map, clusterTrustBundle: bundle }: VolumeProjection,
  { step, keyId }: Wanted,
): FileCheck[] {
  if (token !== undefined && keyId !== null) return [[token.path, (text) => decodeProtectedHeader(text).kid === keyId]];
  // The published bundle has no labels.
  if (bundle?.signerName === apiServingSigner && labelSelectorMatcher(bundle.labelSelector).matches({}))
    return [[bundle.path, (text) => hasReached(text, step)]];
  if (map?.name !== 'kube-root-ca.crt') return [];
  const path = map.items?.find(({ key }) => key === 'ca.crt')?.path ?? 'ca.crt';
  return [[path, (text) => hasReached(text, step)]];
}

/** Reads the files, because a refresh that fails leaves the old ones in place. */
async function hasCurrentFiles(paths: KubeletPaths, pod: Pod, wanted: Wanted): Promise<boolean> {
  for (const volume of pod.spec.volumes ?? []) {
    const plugin = volume.projected === undefined ? configMap : projected;
    const directory = volumeDirectory(paths, uidOf(pod), plugin.name, volume.name);
    const sources = volume.projected?.sources ?? [{ configMap: volume.configMap }];
    for (const [path, isCurrent] of sources.flatMap((source) => checksOf(source, wanted))) {
      const text = await readBeneath(directory, path, maxFileBytes).then(String, ifMissing(undefined));
      if (text !== undefined && !isCurrent(text)) return false;
    }
  }
  return true;
}

const runs = ({ active, state }: PodWorker): boolean =>
  active && (state.pod.status?.phase === 'Running' || state.runtime.containers.some(isRunning));

/** `/pod-credentials`: refreshes the CAs and tokens in volumes for a step of a CA rotation, and returns the running pods that lack them. */
export function podCredentials(
  context: KubeletContext,
  workers: PodWorkers,
): (query: URLSearchParams) => Promise<object[]> {
  let last = { step: '', at: 0 };
  return async (query) => {
    const step = query.get('step');
    if (step === null) return [];
    const stale: PodWorker[] = [];
    for (const worker of workers.all.filter(runs)) {
      const isCurrent = await hasCurrentFiles(context.paths, worker.state.pod, {
        step,
        keyId: query.get('keyId'),
      }).catch((err: unknown) => context.logger.warn({ err, uid: worker.uid }, "cannot check a pod's CA and tokens"));
      if (isCurrent !== true) stale.push(worker);
    }
    if (step !== last.step || performance.now() - last.at > retryMs) {
      // Once for all pods: tokens are also in Secrets, and with CSI drivers.
      const due = step === last.step ? stale : workers.all;
      last = { step, at: performance.now() };
      context.expireVolumeSources();
      for (const { uid } of due) context.forgetTokens(uid);
      workers.renewVolumes(due);
    }
    return stale.map(({ state: { pod } }) => ({
      namespace: pod.metadata.namespace,
      name: pod.metadata.name,
      serviceAccount: pod.spec.serviceAccountName ?? 'default',
    }));
  };
}
