import { createHash, createPublicKey } from 'node:crypto';
import type { MovedStore } from '../data-directory/store-choice.ts';
import { fenceKey } from '../store/fence-key.ts';
import type { RangeResult, RequestOp, Store } from '../store/store.ts';
import { publicKeysOf } from '../transport/tls/bundle.ts';
import { serverPut } from './server-registry.ts';

/** Names the cluster that an etcd holds. */
export const claimKey = Buffer.from('/balsa/cluster');
const objects = { key: Buffer.from('/registry/'), rangeEnd: Buffer.from('/registry0') };
const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

/** The public key of service account tokens identifies a cluster: all its servers have it, and keep it after a rotation. */
const clusterIdOf = (publicKey: string): string =>
  sha256(createPublicKey(publicKey).export({ type: 'spki', format: 'der' }));

export const clusterIdsOf = (publicKeys: string): string[] => publicKeysOf(publicKeys).map(clusterIdOf);

const claimOf = (clusterId: string): Buffer => Buffer.from(JSON.stringify({ format: 1, clusterId }));

export const isClaimedBy = (clusterIds: readonly string[], { kvs }: RangeResult): boolean =>
  clusterIds.some((id) => kvs[0]?.value.equals(claimOf(id)));

/** Names the cluster by its new key. A server that missed the rotation, and so trusts the old keys, then stops serving. */
export async function renewClaim(store: Store, publicKey: string): Promise<void> {
  await store.put({ key: claimKey, value: claimOf(clusterIdOf(publicKey)) });
}

/** Identifies a cluster that has not yet claimed the etcd, by its stored namespace kube-system, whose UID is unique. */
export async function fingerprintOf(store: Store, serializable = false): Promise<string | undefined> {
  const [kv] = (await store.range({ key: Buffer.from('/registry/namespaces/kube-system'), serializable })).kvs;
  return kv && sha256(kv.value);
}

export interface Claimant {
  readonly clusterId: string;
  /** The IDs that this cluster has before or after a rotation. */
  readonly otherIds?: readonly string[];
  /** This node has never been part of a cluster, so it has nothing to lose in an empty one. */
  readonly isNew: boolean;
  readonly moved: MovedStore | undefined;
  /** Called before a new cluster is claimed. */
  readonly onCreating: () => void;
}

const refusal = (why: string): Error => new Error(`the etcd of --store-endpoints ${why}`);

/** Takes over a snapshot of the embedded store. Its fence counts Raft terms, which mean nothing here. */
async function adopt(store: Store, { clusterId }: Claimant, moved: MovedStore, claim: RangeResult): Promise<void> {
  const unchanged = { modRevision: claim.kvs[0]?.modRevision ?? 0 };
  const success: RequestOp[] = [
    { put: { key: claimKey, value: claimOf(clusterId) } },
    { deleteRange: { key: fenceKey } },
    ...moved.servers.map((server) => ({ put: serverPut({ ...server, state: 'started' }) })),
  ];
  await store.txn({ compare: [{ key: claimKey, result: 'equal', target: unchanged }], success, failure: [] });
}

/**
 * Resolves when the etcd holds this server's cluster, or was empty and is claimed for a new one. Throws an Error for any other, and
 * writes nothing to it: its objects, or their absence, would make nodes remove their pods. A StoreError means: try again.
 */
export async function claimEtcd(store: Store, claimant: Claimant): Promise<void> {
  const { clusterId, otherIds = [], isNew, moved } = claimant;
  const claim = await store.range({ key: claimKey });
  const isOurs = isClaimedBy([clusterId, ...otherIds], claim);
  if (moved !== undefined && (isOurs || (await fingerprintOf(store)) === moved.fingerprint)) {
    if (claim.revision < moved.revision)
      throw refusal(
        `is at revision ${claim.revision}, and this server had ${moved.revision}: restore the file of balsad --move-to-etcd that has the highest revision`,
      );
    if (isOurs) return;
    await adopt(store, claimant, moved, claim);
    return claimEtcd(store, claimant);
  }
  if (isOurs) return;
  if (claim.count > 0)
    throw refusal(
      isNew
        ? 'holds another Balsa cluster. To add this server to it, start with --join, --token and --role server. A new cluster needs an etcd of its own'
        : "holds another Balsa cluster than this server's (pki/sa.pub differs): correct the option. If this server missed a CA rotation, run balsad rejoin <server> --token <token> here",
    );
  if ((await store.range({ ...objects, limit: 1, keysOnly: true })).kvs.length > 0)
    throw refusal(
      'holds Kubernetes objects that are not known to be of this cluster. A new cluster needs an etcd of its own; balsad --move-to-etcd moves one from the embedded store',
    );
  if (!isNew)
    throw refusal(
      moved === undefined
        ? 'is empty, but this server belongs to a cluster: correct the option, or restore a snapshot of etcd. To begin a new cluster, run balsad --clean --keep-volumes first'
        : 'is empty: restore the file of balsad --move-to-etcd into it, with etcdutl snapshot restore',
    );
  claimant.onCreating();
  await store.txn({
    compare: [{ key: claimKey, result: 'equal', target: { version: 0 } }],
    success: [{ put: { key: claimKey, value: claimOf(clusterId) } }],
    failure: [],
  });
  return claimEtcd(store, claimant);
}
