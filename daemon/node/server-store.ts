import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { learnSecondFamily } from '../cluster/join/dual-stack.ts';
import { parseJoinAddress } from '../cluster/join/join-call.ts';
import { ownClusterError } from '../cluster/join/join-client.ts';
import { startMembershipCheck } from '../cluster/join/membership-check.ts';
import { changeMembership } from '../cluster/join/membership-file.ts';
import { becomeVoter } from '../cluster/join/promotion.ts';
import { endRemoved, refuseRemoved } from '../cluster/left-cluster.ts';
import { markIfNew } from '../cluster/new-cluster.ts';
import { certifiedAddress } from '../cluster/pki/certified-address.ts';
import { type LivePki, openPki } from '../cluster/pki/live-pki.ts';
import { RemovedNodes, removedNodesFile } from '../cluster/pki/removed-nodes.ts';
import { waitForQuorum } from '../cluster/quorum.ts';
import { httpsUrl } from '../lib/host-port.ts';
import { type RunningStore, type StoreTls, startEmbeddedStore } from '../store/embedded/embedded.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import type { NodeContext, NodeNeeds } from './components.ts';

/** How long a start waits to hear from the other servers that this one was removed. */
const membershipCheckTimeoutMs = 1500;

export interface Certificates {
  readonly pki: LivePki;
  readonly removedNodes: RemovedNodes;
  /** This server's address at its last start. */
  readonly lastAddress: string | undefined;
}

export async function openCertificates(_: unknown, { config, logger, onStop }: NodeContext): Promise<Certificates> {
  const removedNodes = new RemovedNodes(removedNodesFile(config.dataDir), logger);
  const lastAddress = certifiedAddress(config.dataDir);
  const pki = await openPki(config, logger, (now) => removedNodes.issuingTime(config.nodeName, now));
  onStop(() => pki.stop());
  return { pki, removedNodes, lastAddress };
}

export interface ServerStore {
  readonly running: RunningStore;
  /** As it was at the start. */
  readonly isOnlyServer: boolean;
}

export async function startStore(
  { certificates: { pki, removedNodes, lastAddress } }: NodeNeeds<'certificates'>,
  { config, membership, startup, logger, signal, onStop }: NodeContext,
): Promise<ServerStore> {
  const { renewals } = pki;
  // Where to look for other servers: where the user says, and at this one's old address, in case they have swapped.
  const peerSeedHosts = [config.join === '' ? [] : parseJoinAddress(config.join).host, lastAddress ?? []].flat();
  const storeTls = (pair: KeyPair) =>
    live<StoreTls>({
      cert: () => pair.cert,
      key: () => pair.key,
      ca: () => pki.authorities['etcd/ca'].cert,
      revocations: () => removedNodes.revocations,
      renewals: () => (listener) => {
        const unfollow = [renewals(listener), removedNodes.changes(listener)];
        return () => {
          for (const stop of unfollow) stop();
        };
      },
    });
  const running = await startEmbeddedStore({
    dataDir: join(config.dataDir, 'store'),
    nodeName: config.nodeName,
    clientListen: {
      host: config.bindAddress,
      port: config.storeClientPort,
      tls: storeTls(pki.leaves['etcd/server']),
    },
    peerListen: { host: config.bindAddress, port: config.storePeerPort, tls: storeTls(pki.leaves['etcd/peer']) },
    clientUrls: [httpsUrl(config.nodeIp, config.storeClientPort)],
    peerUrls: [httpsUrl(config.nodeIp, config.storePeerPort)],
    peerSeeds: peerSeedHosts.map((host) => httpsUrl(host, config.storePeerPort)),
    ...(membership?.store === undefined
      ? {}
      : { join: { ...membership.store, clusterId: BigInt(membership.store.clusterId) } }),
    // The API server compacts what it no longer needs.
    autoCompaction: 0,
    // Nothing can be acknowledged any more: better no daemon than one that lies. systemd starts it again.
    onFatal(error) {
      logger.fatal({}, error.message);
      process.stderr.write(`balsad: ${error.message}\n`);
      process.exit(1);
    },
    onRemoved: () => endRemoved(config.dataDir),
    logger,
  });
  onStop(() => running.stop());
  const isOnlyServer = (await running.store.members()).length === 1;
  // At a new address the other servers do not reach this one, and each component would wait for a timeout as it stops.
  signal.addEventListener('abort', () => {
    if (startup.signal?.aborted === true) running.refuseRequests();
  });
  if (isOnlyServer && membership === undefined && config.join !== '') throw ownClusterError(config);
  return { running, isOnlyServer };
}

export function checkServerMembership(
  { certificates: { pki }, store: { running } }: NodeNeeds<'certificates' | 'store'>,
  { config, logger }: NodeContext,
): ReturnType<typeof startMembershipCheck> {
  const { ca } = pki.authorities;
  return startMembershipCheck({
    pair: pki.leaves.kubelet,
    ca: () => ca.cert,
    servers: async () =>
      (await running.store.members())
        .filter(({ id }) => id !== running.memberId)
        .flatMap(({ peerUrls }) => peerUrls.slice(0, 1)),
    joinPort: config.joinPort,
    clusterId: running.clusterId,
    onRemoved: (why) => endRemoved(config.dataDir, why),
    onRanges: (ranges) => learnSecondFamily(config.dataDir, ranges, logger),
    logger,
  });
}

/** Resolves when this server votes, the store has a quorum, and no other server has said that this one was removed. */
export async function joinQuorum(
  needs: NodeNeeds<'store' | 'membership-check' | 'secrets-encryption'>,
  { config, membership, startup, logger }: NodeContext,
): Promise<void> {
  const { running } = needs.store;
  const { store } = running;
  const checked = Promise.race([needs['membership-check'].checked, delay(membershipCheckTimeoutMs)]);
  // Only once: a server that does not vote later was demoted.
  if (membership?.store !== undefined && membership.store.hasVoted !== true) {
    await becomeVoter(running, logger, startup.signal);
    changeMembership(config.dataDir, { store: { ...membership.store, hasVoted: true } });
  }
  await waitForQuorum(store, logger, startup);
  // Servers that a reset has left behind may have a quorum among themselves: they must not serve the API or take its address.
  await checked;
  refuseRemoved(config.dataDir);
  if (await markIfNew(store)) needs['secrets-encryption'].createFirst();
}
