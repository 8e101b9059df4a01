// Tells a first start from the start of a server that has lost its store, which must not begin an empty cluster.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { hasHadSecretsKeys } from '../data-directory/data-format.ts';
import { clusterTracesIn } from '../data-directory/has-served.ts';
import { readMembership } from '../data-directory/membership-file.ts';

/** Throws if this start would create a cluster in the place of an earlier one. Call it before `format.json` is written. */
export async function refuseEmptyStart(config: Config): Promise<void> {
  const { dataDir } = config;
  const has = (name: string): boolean => existsSync(join(dataDir, name));
  if (config.storeEndpoints.length > 0 || has('external-etcd.json') || has('store/member.json') || has('store/db'))
    return;

  // A node that joins gets its store from the other servers. An agent that has lost cluster.json is told to rejoin.
  const membership = readMembership(dataDir);
  const isJoining = membership === undefined ? config.join !== '' : membership.store !== undefined;
  const isAgent = !(membership ?? config).role.includes('server') || has('pki/kube-proxy.crt');
  if (isJoining || isAgent) return;

  const { snapshotsIn } = await import('../snapshots/snapshot-directory.ts');
  // `--clean --keep-volumes` keeps the snapshots too, but leaves format.json with them.
  const hasSnapshots = !has('format.json') && snapshotsIn(join(dataDir, 'snapshots')).length > 0;
  const found = clusterTracesIn(dataDir);
  if (hasSnapshots) found.push('snapshots');
  if (hasHadSecretsKeys(dataDir)) found.push('format.json');
  if (found.length === 0) return;

  const { intactSnapshotHint } = await import('../snapshots/snapshot-damage.ts');
  const canClean = ['format.json', 'pki', 'containerd'].some(has);
  throw new Error(
    `${join(dataDir, 'store')}: there is no store, but a cluster has run here (found: ${found.join(', ')}). ` +
      "If the store's disk is not mounted, mount it. If the store is lost and this is the only server, run " +
      'balsactl snapshot restore --replace <file>; otherwise run balsad rejoin <server> --token <token>. ' +
      `To begin an empty cluster instead, ${canClean ? 'run balsad --clean --keep-volumes' : 'move what was found away'}` +
      (await intactSnapshotHint(dataDir)),
  );
}
