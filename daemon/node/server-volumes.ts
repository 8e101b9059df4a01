import { persistentvolumeclaims, persistentvolumes, pods } from '../apimachinery/types/resources.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { backupConfigOf } from '../config/backup-config.ts';
import { systemClock } from '../lib/clock.ts';
import type { ComponentProblem } from '../lib/components/component.ts';
import type { LivePki } from '../pki/live-pki.ts';
import { live } from '../transport/tls/live.ts';
import { missingBackupsWarning } from '../volumes/backups/rules/missing-backups.ts';
import {
  cloneSteps,
  convertSteps,
  currentBackupSteps,
  importSteps,
  keepClaimRecords,
  moveSteps,
  nodeTrash,
  secondCopySteps,
  trashSteps,
  VolumeOperationController,
} from '../volumes/entries/leader/index.ts';
import type { StreamJobs } from '../volumes/operations/rules/job.ts';
import { administrator } from './identities.ts';
import { serverNamesOf, withInformers } from './leader.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { clientTlsOf, gatewaySecretOf } from './server-api.ts';
import { openKubelets } from './server-kubelets.ts';
import { startVolumeReplication } from './server-replication.ts';

/** What an agent needs to reach the backup gateway. */
export const gatewayOf = (pki: LivePki) => live({ secret: () => gatewaySecretOf(pki), caCert: () => pki.cas.ca.cert });

export async function startVolumeOperations(
  {
    certificates: { pki },
    store,
    api,
    leader,
    informers,
  }: NodeNeeds<'certificates' | 'store' | 'api' | 'leader' | 'informers'>,
  context: NodeContext,
): Promise<void> {
  const { config, logger, onStop } = context;
  const backups = currentBackupSteps(() => backupConfigOf(config), {
    store: store.running,
    dataDir: config.dataDir,
    gateway: gatewayOf(pki),
    isServer: async (node) => (await serverNamesOf(store)).includes(node),
  });
  const client = leader.clientFor({ ...administrator, name: 'system:balsa-volumes' });
  const kubelet = context.later('kubelet');
  const ownJobs = (node: string): StreamJobs | undefined => {
    try {
      return node === config.nodeName ? kubelet().volumeJobs : undefined;
    } catch {
      return undefined; // The kubelet is down, which the request to it reports.
    }
  };
  const kubelets = { ...openKubelets(clientTlsOf(pki, pki.leaves.admin), api.kubeletDialer, context)(client), ownJobs };
  const replication = startVolumeReplication({ store, informers }, kubelets, context);
  onStop(() => replication.stop());
  const secret = (): string => gatewaySecretOf(pki);
  const records = keepClaimRecords({ client, informers, secret, clock: systemClock, logger });
  onStop(() => records.stop());
  const controller = new VolumeOperationController({
    client,
    informers,
    kubelets,
    dataSteps: { ...moveSteps, ...convertSteps, ...cloneSteps, ...importSteps, ...secondCopySteps, ...backups },
    trashSteps: trashSteps(nodeTrash(kubelets, secret)),
    events: createEventRecorder(client, { component: 'balsa-volumes', logger }),
    clock: systemClock,
    logger,
  });
  return withInformers(controller, informers, context);
}

/** Reads the caches of the controllers, which start them. */
export function watchMissingBackups({ informers }: NodeNeeds<'informers'>): {
  warning(): ComponentProblem | undefined;
} {
  const volumes = informers.informer(persistentvolumes).lister;
  const claims = informers.informer(persistentvolumeclaims).lister;
  const allPods = informers.informer(pods).lister;
  return { warning: () => missingBackupsWarning(volumes.list(), claims.list(), allPods.list()) };
}
