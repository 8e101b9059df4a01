// Keeps the signed record of its claim on each local-path volume that has files: see rules/claim-record.ts.
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { podsUsing } from '../../../apimachinery/claim-users.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { SharedInformers } from '../../../client/informer.ts';
import { createWorkQueue } from '../../../client/work-queue.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { optsOutOfBackups } from '../../backups/rules/backup-opt-out.ts';
import { namespaceUidOf } from '../../backups/rules/backup-ownership.ts';
import { encodeClaimMetadata } from '../../backups/rules/claim-metadata.ts';
import { claimsExcludedBy } from '../../backups/rules/velero-excludes.ts';
import { isUnmade, localPathOf } from '../../directories/rules/volume.ts';
import { replicationOf } from '../../replication/rules/record.ts';
import { claimRecordAnnotation, signClaimRecord, verifyClaimRecord } from '../rules/claim-record.ts';

export interface ClaimRecordOptions {
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly secret: () => string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The caches of two kinds keep no common time, and the next namespace of that name must not get the files. A claim that
 * still exists after its namespace was read belongs to that namespace.
 */
async function freshNamespaceUid(client: ApiClient, { metadata }: PersistentVolumeClaim): Promise<string | undefined> {
  const { namespace = '', name = '', uid } = metadata;
  const namespaceUid = await unlessNotFound(namespaceUidOf(client, namespace));
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  return claim?.metadata.uid === uid ? namespaceUid : undefined;
}

export function keepClaimRecords(options: ClaimRecordOptions): { stop(): Promise<void> } {
  const { client, informers, secret, clock, logger } = options;
  const [volumes, claims] = [informers.informer(persistentvolumes), informers.informer(persistentvolumeclaims)];
  const allPods = informers.informer(pods);

  async function sync(name: string): Promise<void> {
    const volume = volumes.lister.get(name);
    const local = volume && localPathOf(volume);
    // A write to a new volume would conflict with its node's report, and so delay the first pod.
    if (volume === undefined || local === undefined || isUnmade(volume)) return;
    const { namespace = '', name: claimName = '', uid: claimUid } = volume.spec.claimRef ?? {};
    const claim = claims.lister.get(`${namespace}/${claimName}`);
    if (claimUid === undefined || claim?.metadata.uid !== claimUid) return;

    const stored = volume.metadata.annotations?.[claimRecordAnnotation];
    const known = [verifyClaimRecord(secret(), stored)].find((record) => record?.claimUid === claimUid);
    const namespaceUid = known?.namespaceUid ?? (await freshNamespaceUid(client, claim));
    if (namespaceUid === undefined) return;

    // Pods can opt their claims out, and are gone before those.
    const users = podsUsing(
      allPods.lister.list().filter(({ metadata }) => metadata.namespace === namespace),
      claimName,
    );
    const excluded = users.length === 0 && known?.optsOutOfBackups ? new Set([keyOf(claim)]) : claimsExcludedBy(users);
    const { copies = [], formerCopies = [] } = replicationOf(volume) ?? {};
    const record = signClaimRecord(secret(), {
      volume: name,
      nodes: [...new Set([local, ...copies, ...formerCopies].map(({ node }) => node))].sort(),
      namespace,
      namespaceUid,
      claim: claimName,
      claimUid,
      claimMetadata: encodeClaimMetadata(claim),
      optsOutOfBackups: optsOutOfBackups(claim, volume, excluded) || undefined,
    });
    if (record === stored) return;
    const patch = { metadata: { uid: volume.metadata.uid, annotations: { [claimRecordAnnotation]: record } } };
    await unlessNotFound(client.patch(persistentvolumes, { name }, patch, { type: 'merge' }));
  }

  const queue = createWorkQueue('volume_claim_records', { logger, clock });
  const onVolume = (volume: PersistentVolume): void => void (localPathOf(volume) && queue.add(keyOf(volume)));
  const onClaim = ({ spec }: PersistentVolumeClaim): void => void (spec.volumeName && queue.add(spec.volumeName));
  const subscriptions = [
    volumes.addHandler({ onAdd: onVolume, onUpdate: onVolume }),
    claims.addHandler({ onAdd: onClaim, onUpdate: onClaim }),
  ];
  queue.run(sync, 1);
  return {
    async stop() {
      for (const unsubscribe of subscriptions) unsubscribe();
      await queue.shutDown();
    },
  };
}
