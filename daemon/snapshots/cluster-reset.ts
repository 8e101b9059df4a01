import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ControlService } from '../../proto/generated/balsa/control/v1/control.ts';
import type { Config } from '../config/options.ts';
import { claimDataFormat } from '../data-directory/data-format.ts';
import { refuseRemoved } from '../data-directory/left-cluster.ts';
import { readMembership, withMembership, writeMembership } from '../data-directory/membership-file.ts';
import { hasMarker } from '../data-directory/store-choice.ts';
import { hostOf, httpsUrl } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { serverNameFor } from '../lib/tls-server-names.ts';
import { readCa, readPair } from '../pki/pki.ts';
import { callNode, type NodeAccess } from '../rpc/call-node.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';
import { isEmptyStore } from '../store/is-empty.ts';
import { snapshotLabel } from '../store/snapshot/snapshot-file.ts';
import type { Member } from '../store/store.ts';
import { findConnectionFault } from '../transport/connection-fault.ts';
import { controlServerName } from '../transport/grpc/channel-options.ts';
import { parseLabel } from './label.ts';
import { replaceState } from './replace-state.ts';
import { draftStore, serversLeftOut } from './restore-cluster.ts';
import { defaultSnapshotDirectory } from './snapshot-destination.ts';
import { draftIn, timeInName, writeSnapshot } from './snapshot-directory.ts';
import { withStoreCopy } from './store-copy.ts';
import { requireStoreClosed } from './store-holder.ts';
import { snapshotBytes } from './take-snapshot.ts';

const peerTimeoutMs = 5000;

export interface ClusterReset {
  readonly snapshot: string;
  /** The directory that keeps the store from before the reset. */
  readonly keptIn: string | undefined;
  /** The servers that are no members any more. */
  readonly removed: readonly string[];
}

/** Whether a server shows a certificate of another CA. */
async function hasOtherCa({ peerUrls: [url] }: Member, { config, tls }: NodeAccess): Promise<boolean> {
  if (url === undefined) return false;
  const target = { host: hostOf(url), ca: tls.ca, name: controlServerName, servername: serverNameFor('control') };
  const [own, shared] = await Promise.all(
    [config.controlPort, config.apiPort].map((port) => findConnectionFault({ ...target, port }, peerTimeoutMs)),
  );
  const isShared = shared?.certificate?.checkHost(controlServerName) !== undefined;
  return (isShared ? shared : own)?.kind === 'other-ca';
}

/** Throws when another server has a leader, or newer data: a reset here would end it, and lose what it has. */
async function requireBestSurvivor(config: Config, others: readonly Member[], revision: number): Promise<void> {
  const directory = join(config.dataDir, 'pki');
  const admin = readPair(directory, 'admin');
  if (admin === undefined)
    throw new Error(`${directory} has no admin.crt and admin.key: start balsad once, then stop it`);
  const access = { config, tls: { ca: readCa(directory, 'ca'), ...admin } };
  const asking = Promise.allSettled(
    others.map((member) => callNode(access, member, ControlService.status, {}, { timeoutMs: peerTimeoutMs })),
  );
  const otherCas = await Promise.all(others.map((member) => hasOtherCa(member, access)));
  const answers = await asking;
  for (const [index, answer] of answers.entries()) {
    const { name } = others[index]!;
    if (answer.status === 'rejected' && otherCas[index])
      throw new Error(
        `${name} runs with other CAs, so this server may have missed a rotation and all writes since: run balsad rejoin here, or stop ${name} to give its data up`,
      );
    // Servers that do not answer are what a reset is for.
    const store = answer.status === 'fulfilled' ? answer.value.store : undefined;
    if (store === undefined) continue;
    if (store.leaderId !== 0n)
      throw new Error(`${name} is in a cluster that has a quorum: start balsad here without --cluster-reset`);
    if (store.revision > revision)
      throw new Error(`${name} has newer data than this server: reset that one, or stop it to give its data up`);
  }
}

/** Returns the path of a snapshot of all that this server has. */
async function saveSurvivor(config: Config, running: RunningStore): Promise<string> {
  const { store, memberId } = running;
  const members = await store.members();
  const name = members.find(({ id }) => id === memberId)?.name;
  if (name && name !== config.nodeName) throw new Error(`this is the store of ${name}: use --node-name ${name}`);
  if (await isEmptyStore(store))
    throw new Error("this server has not received the cluster's data: reset another one, or restore a snapshot");
  const others = members.filter(({ id }) => id !== memberId);
  await requireBestSurvivor(config, others, (await store.status()).revision);
  const now = new Date();
  const directory = defaultSnapshotDirectory(config.dataDir);
  const path = join(directory, `before-reset-${timeInName(now)}.snapshot`);
  const draft = draftIn(directory, config.nodeName);
  await writeSnapshot({ path, draft }, snapshotBytes(running, config, { withoutKeys: false, now }));
  return path;
}

/**
 * `balsad --cluster-reset`: makes this stopped server the only member of its store, by saving a snapshot and restoring it. Keys,
 * settings and volumes stay as they are. When it throws, so does the store.
 */
export async function resetCluster(configured: Config, logger: Logger): Promise<ClusterReset> {
  const { dataDir } = configured;
  if (hasMarker(dataDir))
    throw new Error(
      'this cluster is stored in an external etcd, whose quorum does not depend on the servers: recover it with etcdutl snapshot restore',
    );
  if (!existsSync(join(dataDir, 'store/member.json')))
    throw new Error(`${dataDir} holds no store: --cluster-reset is for a server; see also balsactl snapshot restore`);
  refuseRemoved(dataDir);
  claimDataFormat(dataDir);
  requireStoreClosed(dataDir);
  const membership = readMembership(dataDir);
  const config = withMembership(configured, membership);
  const names = membership === undefined ? ['store'] : ['store', 'cluster.json'];
  const { result, keptIn } = await replaceState(dataDir, names, async (draft) => {
    const snapshot = await withStoreCopy(config, join(draft, 'copy'), logger, (copy) => saveSurvivor(config, copy));
    const servers = [{ name: config.nodeName, address: config.nodeIp }];
    const options = { snapshot, label: parseLabel(await snapshotLabel(snapshot)), config, servers };
    await draftStore(draft, options);
    if (membership !== undefined) {
      const { store: _, ...kept } = membership;
      writeMembership(draft, { ...kept, apiServers: [httpsUrl(config.nodeIp, config.apiPort)] });
    }
    return { snapshot, removed: serversLeftOut(options) };
  });
  return { ...result, keptIn };
}
