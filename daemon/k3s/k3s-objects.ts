// The keys of k3s's configuration that Balsa keeps in objects. Each is applied when it is added or edited, as a flag is.
import { isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { configmaps, storageclasses } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { K3sConfig } from '../config/k3s/k3s-config.ts';
import { createDefaultSchedule, readScheduleConfig, scheduleName } from '../snapshots/schedule-config.ts';

/** Holds the value that was applied last. */
const annotation = 'balsa.io/k3s-config';

async function applySchedule(
  client: ApiClient,
  { cron, ...schedule }: NonNullable<K3sConfig['schedule']>,
): Promise<void> {
  // The stored annotation has no `cron`, which is compared on its own.
  const applied = JSON.stringify(schedule);
  const present = await readScheduleConfig(client);
  const [isApplied, lastCron] = [present?.metadata.annotations?.[annotation] === applied, present?.data?.['cron']];
  if (isApplied && (cron === undefined || cron === lastCron)) return;
  await createDefaultSchedule(client);
  const times = cron === undefined ? {} : { cron, cronEverySeconds: schedule.everySeconds };
  // An upgrade does not count as an edit of the options, so a schedule that was set with balsactl stays.
  const fields = isApplied && lastCron === undefined ? times : { ...schedule, ...times };
  const data = Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, String(value)]));
  const patch = { metadata: { annotations: { [annotation]: applied } }, data };
  await client.patch(configmaps, { namespace: 'kube-system', name: scheduleName }, patch, { type: 'merge' });
}

/** The parameters of a class cannot be changed, so it is replaced. Should the start be cut off, the next creates it again. */
async function applyLocalPath(client: ApiClient, path: string): Promise<void> {
  const name = 'local-path';
  const present = await unlessNotFound(client.get(storageclasses, { name }));
  if (present === undefined || present.metadata.annotations?.[annotation] === path) return;
  if (present.provisioner !== 'balsa.io/local-path') return;
  const { labels = {}, annotations, resourceVersion } = present.metadata;
  const successor = {
    ...present,
    metadata: { name, labels, annotations: { ...annotations, [annotation]: path } },
    parameters: { ...present.parameters, path },
  };
  // A webhook that is down would leave no class, and the one of the next start lacks the user's reclaimPolicy.
  await client.create(storageclasses, successor, { dryRun: true }).catch((error: unknown) => {
    if (!isApiError(error, 'AlreadyExists')) throw error;
  });
  await unlessNotFound(client.delete(storageclasses, { name }, { preconditions: { resourceVersion } }));
  await client.create(storageclasses, successor);
}

export async function applyK3sObjects(client: ApiClient, { schedule, localPath }: K3sConfig): Promise<void> {
  if (schedule !== undefined) await applySchedule(client, schedule);
  if (localPath !== undefined) await applyLocalPath(client, localPath);
}
