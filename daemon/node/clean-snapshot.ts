// Saves the store of a cluster's only server, so that `--clean --keep-volumes` leaves a way back to the cluster.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import type { Logger } from '../lib/logger.ts';
import { draftOf } from '../snapshots/replace-state.ts';
import { defaultSnapshotDirectory } from '../snapshots/snapshot-destination.ts';
import { draftIn, timeInName, writeSnapshot } from '../snapshots/snapshot-directory.ts';
import { withStoreCopy } from '../snapshots/store-copy.ts';
import { snapshotBytes } from '../snapshots/take-snapshot.ts';

/** Returns the snapshot's path. */
export async function saveLastSnapshot(config: Config, logger: Logger): Promise<string> {
  const now = new Date();
  const directory = defaultSnapshotDirectory(config.dataDir);
  const path = join(directory, `before-clean-${timeInName(now)}.snapshot`);
  const copy = join(draftOf(config.dataDir), 'before-clean');

  rmSync(copy, { recursive: true, force: true });
  try {
    await withStoreCopy(config, copy, logger, (store) =>
      writeSnapshot(
        { path, draft: draftIn(directory, config.nodeName) },
        snapshotBytes(store, config, { withoutKeys: false, now }),
      ),
    );
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
  return path;
}
