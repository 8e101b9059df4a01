// Says what replicated volumes would lack, before a claim waits for it.

import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { release } from 'node:os';
import { join } from 'node:path';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { whyHostHoldsNoCopy, whyWritesNeedFlushes } from '../../daemon/volumes/entries/node/for-doctor.ts';
import {
  replicatesVolumes,
  whyClusterCannotReplicate,
  whyReplicasAreRefused,
} from '../../daemon/volumes/replication/rules/placement.ts';
import { apiOf } from '../client/api-client.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { fewServersCaveat } from '../losses/few-servers.ts';
import { askCluster } from './ask-cluster.ts';
import type { Finding } from './finding.ts';

const check = 'replicated volumes';

/** A node's annotation must not add lines to the report. */
const oneLine = (text: string): string => text.replace(/\s+/g, ' ');
const ok = (found: string): Finding => ({ check, verdict: 'ok', found: oneLine(found), advice: '' });
const warning = (found: string, advice: string): Finding => ({
  check,
  verdict: 'warning',
  found,
  advice: oneLine(advice),
});

/** Returns nothing unless a class asks for replicas. */
async function examineCluster(client: ControlClient): Promise<Finding[]> {
  const classes = (await apiOf(client).items(resources.storageclasses)).filter(replicatesVolumes);
  if (classes.length === 0) return [];

  const nodes = await apiOf(client).items(resources.nodes);
  const findings = classes.map((storageClass) => {
    const subject = `StorageClass ${storageClass.metadata.name}`;
    const lack = whyReplicasAreRefused(storageClass) ?? whyClusterCannotReplicate(nodes, storageClass);
    return lack ? warning(`new claims of ${subject} would wait`, lack) : ok(`${subject} has nodes for two copies`);
  });
  const caveat = fewServersCaveat(await client.status({}));
  return caveat ? [...findings, warning(caveat, 'run three servers')] : findings;
}

async function examineFlushes(dataDir: string): Promise<Finding[]> {
  const directory = [join(dataDir, 'local-path'), dataDir].find(existsSync) ?? '/var/lib';
  const cause = whyWritesNeedFlushes(release(), (await statfs(directory)).type);
  if (cause === undefined) return [];

  const found = `a busy volume in ${directory} can hang when it loses its other copy, because ${cause}`;
  return [warning(found, 'keep replicated volumes on ext4, XFS or btrfs, with Linux 6.1 or newer')];
}

export async function examineReplication(flags: ConnectionFlags, dataDir: string): Promise<Finding[]> {
  const [lack, cluster] = await Promise.all([whyHostHoldsNoCopy(), askCluster(flags, dataDir, examineCluster)]);
  const host = lack ? `to hold a copy on this host, note that ${lack}` : 'this host can hold a copy';
  if (typeof cluster === 'string') return [ok(`${host}; the cluster was not checked (${cluster})`)];

  const isWanted = cluster.length > 0;
  if (lack && isWanted) return [warning('this host cannot hold a copy', lack), ...cluster];
  return [ok(host), ...(isWanted ? await examineFlushes(dataDir) : []), ...cluster];
}
