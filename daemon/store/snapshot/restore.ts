import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { makeDurableDirectory } from '../../lib/replace-file.ts';
import type { ConfigState } from '../../raft/message.ts';
import { configKey } from '../../raft/replica-disk.ts';
import { deriveClusterId, deriveMemberId, identityFileOf, randomToken, saveIdentity } from '../embedded/identity.ts';
import { encodeCommand, openStore } from '../embedded/native.ts';
import { type MemberRecord, memberKeyPrefix } from '../embedded/raft-thread-protocol.ts';
import { encodeDeleteRange, encodeInteger, encodePut } from '../etcd-messages.ts';
import type { DeleteRangeRequest, PutRequest } from '../store.ts';
import { readSnapshotFile } from './snapshot-file.ts';

export interface RestoreOptions {
  /** The file: what `Store.snapshot()` streams and `etcdctl snapshot save` writes. */
  readonly snapshot: string;
  /** Where the member's store will be; it must hold none. */
  readonly dataDir: string;
  readonly nodeName: string;
  /** The members of the new cluster, this one too; each restores from the same file with the same list and token. */
  readonly members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
  readonly clusterToken?: string;
  /**
   * How far the new cluster's revisions begin above the snapshot's (0). Clients that have seen later revisions than the snapshot's must
   * not take new ones for those: far above, they find theirs compacted and read again, as after etcd's `--bump-revision --mark-compacted`.
   */
  readonly skipRevisions?: number;
  /** Keys that the new cluster begins without. */
  readonly without?: readonly DeleteRangeRequest[];
  /** Keys that it begins with, besides the snapshot's. */
  readonly with?: readonly PutRequest[];
}

/**
 * Marks every entry in the log of a closed store as committed, and returns the last index. A follower learns of a commit after the
 * client does, so its last entries may be acknowledged writes. Only for a copy that never speaks to its cluster again.
 */
export async function commitWholeLog(dataDir: string): Promise<number> {
  using store = openStore(join(dataDir, 'db'), { create: false });
  const { lastIndex, hardState } = store.logState();
  await store.appendLog([], { ...hardState, commit: lastIndex });
  return lastIndex;
}

/**
 * Makes the store of one member of a **new** cluster out of a snapshot file, Balsa's or etcd's: keys, revisions and leases as they
 * were, and the members given.
 * Throws SnapshotFileError when the file is not whole, and an error that names the directory when there is a store already.
 */
export async function restoreStore(options: RestoreOptions): Promise<{ readonly revision: number }> {
  const { dataDir, nodeName } = options;
  if (existsSync(identityFileOf(dataDir)) || existsSync(join(dataDir, 'db'))) {
    throw new Error(`${dataDir} holds a store already: restore into an empty directory`);
  }
  if (options.members.length > 1 && options.clusterToken === undefined) {
    throw new Error('a cluster of several members needs a cluster token, the same on each');
  }
  const token = options.clusterToken ?? randomToken();
  const members: MemberRecord[] = options.members.map(({ name, peerUrls }) => ({
    id: deriveMemberId(name, peerUrls, token),
    name,
    peerUrls,
    clientUrls: [],
  }));
  const self = members.find((member) => member.name === nodeName);
  if (self === undefined) throw new Error(`the members do not name this node, ${nodeName}`);

  makeDurableDirectory(dataDir, 0o700);
  const store = openStore(join(dataDir, 'db'));
  let unusable = false;
  try {
    const install = store.installSnapshot();
    try {
      await readSnapshotFile(options.snapshot, (chunk) => install.write(chunk));
    } catch (error) {
      install.abort();
      // Nothing is left that would keep a better snapshot from being restored here.
      unusable = true;
      throw error;
    }
    const skipRevisions = options.skipRevisions ?? 0;
    await install.finish({ term: 0, vote: 0n, commit: 0 }, skipRevisions);
    const { appliedIndex, appliedTerm, revision } = store.state();
    const ids = members.map((member) => member.id);
    const config: ConfigState = {
      voters: [...ids].sort((a, b) => a - b),
      votersOutgoing: [],
      learners: [],
      learnersNext: [],
      autoLeave: false,
    };
    // The members of the cluster the snapshot comes from have no part in the new one.
    await store.writeMeta([
      ...store.scanMeta(memberKeyPrefix).map(([key]) => ({ key })),
      ...members.map((member) => ({
        key: `${memberKeyPrefix}${member.id}`,
        value: Buffer.from(JSON.stringify(member)),
      })),
      { key: configKey, value: Buffer.from(JSON.stringify(config)) },
    ]);
    // The snapshot's content counts as committed. The new cluster's first commands are the same on each member, so they
    // count as committed too.
    const commands = [
      ...(skipRevisions > 0 ? [encodeCommand('compaction', encodeInteger(1, BigInt(revision)))] : []),
      ...(options.without ?? []).map((keys) => encodeCommand('deleteRange', encodeDeleteRange(keys))),
      ...(options.with ?? []).map((put) => encodeCommand('put', encodePut(put))),
    ];
    const entries = commands.map((data, i) => ({ index: appliedIndex + 1 + i, term: appliedTerm, type: 0, data }));
    await store.appendLog(entries, { term: appliedTerm, vote: 0n, commit: appliedIndex + entries.length });
    await store.flush();
    saveIdentity(dataDir, { memberId: self.id, clusterId: deriveClusterId(ids, token) });
    return { revision };
  } finally {
    store.close();
    if (unusable) rmSync(join(dataDir, 'db'), { recursive: true });
  }
}
