// A node may speak only of containers that it has run. The history of each pod says which those are.
import type { KeptLog } from '../../proto/generated/balsa/control/v1/control.ts';
import type { HistoryPage } from '../apimachinery/balsa/history.ts';
import { controllerOf } from '../apimachinery/owner-reference.ts';
import type { Namespace, Pod } from '../apimachinery/types/core-v1.ts';

/** Oldest first. A pod of an earlier namespace of the same name may have been another tenant's. */
function recordedPods({ previous, changes }: HistoryPage, namespace: Namespace): Pod[] {
  return [previous, ...changes]
    .flatMap((state) => (state?.object as Pod | undefined) ?? [])
    .filter(({ metadata }) => (metadata.creationTimestamp ?? '') >= (namespace.metadata.creationTimestamp ?? ''));
}

const hasRun = ({ metadata, spec }: Pod, log: KeptLog): boolean =>
  metadata.uid === log.podUid &&
  spec?.nodeName === log.node &&
  [...(spec.initContainers ?? []), ...spec.containers, ...(spec.ephemeralContainers ?? [])].some(
    ({ name }) => name === log.container,
  );

/** Returns the first of one node's logs for each container that it has run, with the labels and the controller of the pod. */
export async function confirmedByHistory(
  claimed: readonly KeptLog[],
  namespace: Namespace,
  readHistory: (pod: string) => Promise<HistoryPage>,
): Promise<KeptLog[]> {
  const confirmed = new Map<string, KeptLog>();
  for (const [name, logs] of Map.groupBy(claimed, ({ pod }) => pod)) {
    // Anything else could change the path of the request.
    if (!/^[a-z0-9][a-z0-9.-]{0,252}$/.test(name)) continue;

    const pods = recordedPods(await readHistory(name), namespace);
    for (const log of logs) {
      const pod = pods.findLast((one) => hasRun(one, log));
      const key = `${log.podUid}/${log.container}`;
      if (pod === undefined || confirmed.has(key) || Number.isNaN(Date.parse(log.finishedAt))) continue;

      const controller = controllerOf(pod);
      confirmed.set(key, {
        ...log,
        finishedAt: new Date(log.finishedAt).toISOString(),
        labels: pod.metadata.labels ?? {},
        controller: controller ? `${controller.kind}/${controller.name}` : '',
      });
    }
  }
  return [...confirmed.values()];
}
