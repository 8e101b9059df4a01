// Warns of the effect of `--clean` on the quorum, if this server is still a member of the store.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { wasRemoved } from '../data-directory/left-cluster.ts';
import { errorMessage } from '../lib/errors.ts';

async function countVoters(directory: string): Promise<number> {
  // The import is dynamic, so that an agent does not load RocksDB.
  const { openStore } = await import('../store/embedded/native.ts');
  const { storedConfig } = await import('../raft/replica-disk.ts');
  using store = openStore(directory, { create: false });
  return storedConfig(store).voters.length;
}

export const isMemberOfStore = (dataDir: string): boolean =>
  !wasRemoved(dataDir) && existsSync(join(dataDir, 'store/db'));

/** Returns a warning, unless the node has no store, has left its cluster, or is its only server. */
export async function quorumWarning(dataDir: string): Promise<string | undefined> {
  if (!isMemberOfStore(dataDir)) return undefined;
  let voters: number;
  try {
    voters = await countVoters(join(dataDir, 'store/db'));
  } catch (error) {
    return `If the cluster has other servers, this one counts for their quorum until you run balsactl node remove there. Its store cannot tell: ${errorMessage(error)}`;
  }
  if (voters < 2) return undefined;
  return voters === 2
    ? 'This is one of two servers, and has not left the cluster. Without it the other has no quorum, and accepts no write until you run balsad --cluster-reset there. To avoid that, start balsad here, and run balsad leave before --clean.'
    : `This is one of ${voters} servers, and has not left the cluster. It counts for their quorum until you run balsactl node remove on another.`;
}
