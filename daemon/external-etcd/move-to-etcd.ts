import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/options.ts';
import { claimDataFormat } from '../data-directory/data-format.ts';
import { refuseRemoved } from '../data-directory/left-cluster.ts';
import { readMembership, writeMembership } from '../data-directory/membership-file.ts';
import { writeStateFile } from '../data-directory/state-file.ts';
import { type EtcdMarker, type MovedStore, markerName } from '../data-directory/store-choice.ts';
import { hostOf } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { rotationKey } from '../pki/rotation-record.ts';
import { keyNameOf } from '../secrets-encryption/secrets-keys.ts';
import { replaceState } from '../snapshots/replace-state.ts';
import { writeSnapshot } from '../snapshots/snapshot-directory.ts';
import { withStoreCopy } from '../snapshots/store-copy.ts';
import { requireStoreClosed } from '../snapshots/store-holder.ts';
import type { Store } from '../store/store.ts';
import { fingerprintOf } from './cluster-claim.ts';

/** Throws when a reader of etcd would get the keys of the CAs: from a rotation's Secret, or with a token that admits a server. */
async function requireNoPlainKeys(store: Store): Promise<void> {
  const prefix = `/registry/secrets/${rotationKey.namespace}/`;
  const range = { key: Buffer.from(prefix), rangeEnd: Buffer.from(prefix.replace(/\/$/, '0')), serializable: true };
  const exposed = (await store.range(range)).kvs
    .filter(({ value }) => keyNameOf(value) === '')
    .map(({ key }) => key.toString().slice(prefix.length))
    .filter((name) => name === rotationKey.name || name.startsWith('bootstrap-token-'));
  if (exposed.length === 0) return;
  throw new Error(
    `anyone who can read etcd could get the keys of the CAs from these unencrypted Secrets in ${rotationKey.namespace}: ${exposed.join(', ')}. Start the servers without --store-endpoints, run balsactl secrets-encrypt rotate and balsactl compact, and try again`,
  );
}

/** Saves a snapshot without a label: etcd would keep that, with the cluster's keys in it. */
async function saveForEtcd(store: Store, path: string): Promise<MovedStore> {
  const fingerprint = await fingerprintOf(store, true);
  if (fingerprint === undefined)
    throw new Error("this server has not received the cluster's data: start it without --store-endpoints first");
  await requireNoPlainKeys(store);
  const servers = (await store.members()).flatMap(({ name, peerUrls: [url] }) =>
    name === '' || url === undefined ? [] : { name, address: hostOf(url) },
  );
  await writeSnapshot({ path, draft: `${path}.${process.pid}.part` }, store.snapshot());
  return { fingerprint, revision: (await store.status()).revision, servers };
}

/**
 * `balsad --move-to-etcd`: saves all that this stopped server has as a snapshot for etcd, and moves its store aside. From then on it
 * starts only on an etcd that holds the snapshot. Keys, settings and volumes stay. When it throws, so does the store.
 */
export async function moveToEtcd(
  config: Config,
  path: string,
  logger: Logger,
): Promise<{ readonly revision: number; readonly keptIn: string | undefined }> {
  const { dataDir } = config;
  if (!existsSync(join(dataDir, 'store/member.json'))) throw new Error(`${dataDir} holds no embedded store to move`);
  refuseRemoved(dataDir);
  claimDataFormat(dataDir);
  requireStoreClosed(dataDir);
  const membership = readMembership(dataDir);
  const names = [markerName, 'store', ...(membership === undefined ? [] : ['cluster.json'])];
  const { result, keptIn } = await replaceState(dataDir, names, async (draft) => {
    const moved = await withStoreCopy(config, join(draft, 'copy'), logger, ({ store }) => saveForEtcd(store, path));
    const marker: EtcdMarker = { format: 1, moved };
    writeStateFile(join(draft, markerName), marker);
    if (membership !== undefined) {
      const { store: _, ...kept } = membership;
      writeMembership(draft, kept);
    }
    return moved.revision;
  });
  claimDataFormat(dataDir);
  return { revision: result, keptIn };
}
