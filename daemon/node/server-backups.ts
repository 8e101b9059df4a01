// The wiring of the scheduled backups. It is loaded only where --backup-config is set.

import { createEventRecorder } from '../client/event-recorder.ts';
import { backupConfigOf, isReadOnlyMessage } from '../config/backup-config.ts';
import { kubeletSettings } from '../config/kubelet-settings.ts';
import { isExternal } from '../external-etcd/cluster-store.ts';
import { DiskReserve } from '../host/disk-reserve.ts';
import { systemClock as clock } from '../lib/clock.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { backUpCluster } from '../snapshots/back-up-cluster.ts';
import { withClusterSnapshot } from '../snapshots/repository-snapshots.ts';
import { BackupController, backUpTrash, backupStatuses, resticActions } from '../volumes/backups/leader/index.ts';
import { scheduleUser } from '../volumes/backups/restic/backups.ts';
import { keepCacheAbove } from '../volumes/backups/restic/cache.ts';
import { staleLockMs } from '../volumes/backups/restic/run-restic.ts';
import { backupOriginOf } from '../volumes/backups/rules/backup-ownership.ts';
import { nodeTrash } from '../volumes/entries/leader/index.ts';
import { administrator } from './identities.ts';
import { serverNamesOf, withInformers } from './leader.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { clientTlsOf, gatewaySecretOf } from './server-api.ts';
import { openKubelets } from './server-kubelets.ts';
import { gatewayOf } from './server-volumes.ts';

export async function startVolumeBackups(
  {
    certificates: { pki },
    store: { running },
    api,
    leader,
    informers,
  }: NodeNeeds<'certificates' | 'store' | 'api' | 'leader' | 'informers'>,
  context: NodeContext,
): Promise<{ statuses(): ComponentStatus[] }> {
  const { config, logger } = context;
  const backupConfig = backupConfigOf(config)!;
  const { repository, readOnly } = backupConfig;
  if (readOnly)
    return { statuses: () => [{ name: 'repository', state: 'running', restarts: 0, message: isReadOnlyMessage }] };
  const client = leader.clientFor({ ...administrator, name: scheduleUser });
  const origin = () => backupOriginOf(client, running);
  const saveSnapshot = isExternal(running)
    ? undefined
    : (signal: AbortSignal) =>
        backUpCluster(repository, {
          client,
          store: running,
          config,
          orderedBy: 'schedule',
          signal,
          lockTimeoutMs: staleLockMs,
        });
  const fileSystems = { node: config.dataDir, images: config.dataDir };
  const { thresholds } = kubeletSettings(config).eviction;
  const actions = resticActions({
    ...{ repository, origin, saveSnapshot, dataDir: config.dataDir, client, clock, logger },
    spaceInDataDir: (signal) => DiskReserve.at(config.dataDir, { fileSystems, thresholds, files: 'temporary', signal }),
    serverNames: () => serverNamesOf({ running }),
    verifySnapshot: (snapshot, signal) =>
      withClusterSnapshot(repository, snapshot, async () => {}, { directory: config.dataDir, signal }),
  });
  const events = createEventRecorder(client, { component: 'balsa-volumes', logger });
  const controller = new BackupController({ config: backupConfig, actions, client, informers, events, clock, logger });
  const kubelets = openKubelets(clientTlsOf(pki, pki.leaves.admin), api.kubeletDialer, context)(client);
  const ofTrash = backUpTrash({
    ...{ ...backupConfig, store: running, dataDir: config.dataDir, client, informers, clock, logger },
    trash: nodeTrash(kubelets, () => gatewaySecretOf(pki)),
    gateway: gatewayOf(pki),
    isServer: async (node) => (await serverNamesOf({ running })).includes(node),
  });
  context.onStop(() => ofTrash.stop());
  await withInformers(controller, informers, context);
  return { statuses: () => backupStatuses(controller.report()) };
}

/** Followers run restic too, for `balsactl`. */
export function limitResticCache({ config }: NodeContext): void {
  keepCacheAbove(kubeletSettings(config).eviction.thresholds);
}
