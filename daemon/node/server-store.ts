import { join } from 'node:path';
import { clusterTracesIn, hasServed } from '../data-directory/has-served.ts';
import { endRemoved, LeftClusterError, refuseRemoved } from '../data-directory/left-cluster.ts';
import { changeMembership } from '../data-directory/membership-file.ts';
import { type ClusterStore, isExternal } from '../external-etcd/cluster-store.ts';
import { within } from '../lib/bounded-wait.ts';
import { diskAdvice, faultOfError } from '../lib/disk-health.ts';
import { hostOf, httpsUrl } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { includeInApiMetrics } from '../lib/metrics/metrics.ts';
import { every } from '../lib/periodic.ts';
import { learnDualStackRanges } from '../membership/join/dual-stack.ts';
import { parseJoinAddress } from '../membership/join/join-address.ts';
import { ownClusterError } from '../membership/join/join-client.ts';
import { startMembershipCheck } from '../membership/join/membership-check.ts';
import { becomeVoter } from '../membership/join/promotion.ts';
import { markIfNew } from '../membership/new-cluster.ts';
import { waitForQuorum } from '../membership/quorum.ts';
import { skipObjectMigrations } from '../migrations/objects.ts';
import { certifiedAddress } from '../pki/certified-address.ts';
import { type LivePki, openPki } from '../pki/live-pki.ts';
import { RemovedNodes, removedNodesFile } from '../pki/removed-nodes.ts';
import { ServerRotation } from '../pki/rotation.ts';
import { keepAddressRanges } from '../settings/address-ranges.ts';
import { intactSnapshotHint } from '../snapshots/snapshot-damage.ts';
import { leaveDiskFailureNote, removeDiskFailureNote } from '../store/disk-failure-note.ts';
import { ClonedMemberError } from '../store/embedded/cloned-member.ts';
import { DivergedMemberError } from '../store/embedded/diverged-member.ts';
import { type RunningStore, type StoreTls, startEmbeddedStore } from '../store/embedded/embedded.ts';
import { positionFileName } from '../store/embedded/position-file.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import { eitherOf } from '../transport/tls/renewals.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

/** How long a start waits to hear from the other servers that this one was removed. */
const membershipCheckTimeoutMs = 1500;
const quorumPollMs = 200;
/** How long the components of a stopping server may use the store. The cluster does without their last writes, as after a crash. */
const lastWritesMs = 15_000;

export interface Certificates {
  readonly pki: LivePki;
  readonly rotation: ServerRotation;
  readonly removedNodes: RemovedNodes;
  /** This server's address at its last start. */
  readonly lastAddress: string | undefined;
}

export async function openCertificates(_: unknown, { config, logger, onStop }: NodeContext): Promise<Certificates> {
  const removedNodes = new RemovedNodes(removedNodesFile(config.dataDir), logger);
  const lastAddress = certifiedAddress(config.dataDir);
  const pki = await openPki(config, logger, (now) => removedNodes.issuingTime(config.nodeName, now));
  onStop(() => pki.stop());
  return { pki, rotation: new ServerRotation(pki, logger), removedNodes, lastAddress };
}

export interface ServerStore {
  readonly running: ClusterStore;
  /** True if, at its start, this server needed no other host to serve the API. */
  readonly isOnlyServer: boolean;
}

/** Exits after a fatal error of the store, or when the caches no longer match an external etcd. systemd restarts the daemon. */
function exitWith(error: Error, logger: Logger): never {
  logger.fatal({}, error.message);
  process.stderr.write(`balsad: ${error.message}\n`);
  process.exit(1);
}

export async function startStore(
  needs: NodeNeeds<'certificates'>,
  context: NodeContext<never, 'isOnlyServer' | 'storeSyncs'>,
): Promise<ServerStore> {
  const { config, startup, signal } = context;
  const store = await (config.storeEndpoints.length > 0 ? connectToEtcd : startEmbedded)(needs, context);
  // When a start is given up the store may be out of reach, and each component would wait for a timeout as it stops.
  signal.addEventListener('abort', () => {
    if (startup.signal?.aborted === true) store.running.refuseRequests();
  });
  return store;
}

async function connectToEtcd(
  { certificates: { pki } }: NodeNeeds<'certificates'>,
  { config, logger, onStop }: NodeContext,
): Promise<ServerStore> {
  const publicKeys = (): string => pki.serviceAccount.publicKey + pki.retiredPublicKeys;
  // Loaded here, because it brings grpc-js.
  const { ExternalEtcd } = await import('../external-etcd/external-etcd.ts');
  const running = new ExternalEtcd({ config, publicKeys, onFatal: (error) => exitWith(error, logger), logger });
  onStop(() => running.stop());
  logger.info({ endpoints: config.storeEndpoints }, 'the store is an external etcd: balsad takes no snapshots of it');
  return { running, isOnlyServer: false };
}

/** Without a quorum, or with a slow one, each stopping component would wait for its last write. Returns the function that ends this. */
function failFastWhileStopping(
  running: RunningStore,
  stopping: AbortSignal,
  limitMs: number,
  logger: Logger,
): () => void {
  let poll: ReturnType<typeof every> | undefined;
  stopping.addEventListener('abort', () => {
    const deadline = performance.now() + limitMs;
    poll = every(quorumPollMs, { logger }, () => {
      if (running.problem() !== undefined || performance.now() > deadline) running.refuseRequests();
    });
  });
  return () => void poll?.stop();
}

/** A server that joins or rejoins has traces of its cluster before it has a store. */
function hasHadStore(dataDir: string, membership: NodeContext['membership']): boolean {
  if (membership?.store === undefined) return clusterTracesIn(dataDir).length > 0;
  return hasServed(dataDir) || membership.store.hasVoted === true;
}

async function startEmbedded(
  { certificates: { pki, removedNodes, lastAddress } }: NodeNeeds<'certificates'>,
  { config, membership, state, logger, signal, onStop }: NodeContext<never, 'isOnlyServer' | 'storeSyncs'>,
): Promise<ServerStore> {
  const { renewals } = pki;
  // Where to look for other servers: where the user says, and at this one's old address, in case they have swapped.
  const peerSeedHosts = [config.join === '' ? [] : parseJoinAddress(config.join).host, lastAddress ?? []].flat();
  const storeTls = (pair: KeyPair) =>
    live<StoreTls>({
      cert: () => pair.cert,
      key: () => pair.key,
      ca: () => pki.cas['etcd/ca'].cert,
      revocations: () => removedNodes.revocations,
      renewals: () => eitherOf(renewals, removedNodes.changes),
    });
  const dataDir = join(config.dataDir, 'store');
  let started: RunningStore | undefined;
  const onFatal = (error: Error): void => {
    const fault = faultOfError(error);
    if (fault === undefined || started === undefined) exitWith(error, logger);
    const { cert, key } = pki.leaves['etcd/healthcheck-client'];
    void leaveDiskFailureNote(
      started,
      { cert, key, ca: pki.cas['etcd/ca'].cert },
      `the disk of ${dataDir} ${fault} -> ${diskAdvice}`,
    )
      .catch((err: unknown) => logger.warn({ err }, 'cannot tell the other servers that the disk has failed'))
      .finally(() => exitWith(error, logger));
  };
  const running = await startEmbeddedStore({
    dataDir,
    positionFile: join(config.dataDir, positionFileName),
    mustExist: hasHadStore(config.dataDir, membership),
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
    onFatal,
    onRemoved: () => endRemoved(config.dataDir),
    logger,
  }).catch(async (error: unknown) => {
    if (error instanceof Error && 'isDamaged' in error) error.message += await intactSnapshotHint(config.dataDir);
    const isFinal = error instanceof ClonedMemberError || error instanceof DivergedMemberError;
    throw isFinal ? new LeftClusterError(error.message) : error;
  });
  started = running;
  onStop(() => running.stop());
  // The store's own port takes only a certificate that can write every key, which Prometheus should not have.
  if (running.alertMetrics) onStop(includeInApiMetrics(running.alertMetrics));
  onStop(failFastWhileStopping(running, signal, config.shutdownDelayDuration + lastWritesMs, logger));
  state.storeSyncs = running.fsyncs;
  state.isOnlyServer = async () => (await running.store.members()).length === 1;
  const isOnlyServer = await state.isOnlyServer();
  if (isOnlyServer && membership === undefined && config.join !== '') throw ownClusterError(config);
  return { running, isOnlyServer };
}

export function checkServerMembership(
  { certificates: { pki }, store: { running } }: NodeNeeds<'certificates' | 'store'>,
  { config, logger }: NodeContext,
): ReturnType<typeof startMembershipCheck> {
  const { ca } = pki.cas;
  return startMembershipCheck({
    pair: pki.leaves.kubelet,
    ca: () => ca.cert,
    servers: async () =>
      (await running.store.members())
        .filter(({ id }) => id !== running.memberId)
        .flatMap(({ peerUrls }) => peerUrls.slice(0, 1))
        .map((url) => httpsUrl(hostOf(url), config.apiPort)),
    clusterId: running.clusterId,
    onRemoved: (why) => endRemoved(config.dataDir, why),
    onRanges: (ranges) => learnDualStackRanges(config.dataDir, ranges, logger),
    logger,
  });
}

/** Resolves when this server votes, the store has a quorum, and no other server has said that this one was removed. */
export async function joinQuorum(
  needs: NodeNeeds<'store' | 'membership-check' | 'secrets-encryption'>,
  { config, membership, startup, signal, logger }: NodeContext,
): Promise<void> {
  const { running } = needs.store;
  const { store } = running;
  const keys = needs['secrets-encryption'];
  const checked = within(membershipCheckTimeoutMs, needs['membership-check'].checked);
  if (isExternal(running)) await running.open(startup, signal, () => keys.createFirst());
  else {
    // Only once: a server that does not vote later was demoted.
    if (membership?.store !== undefined && membership.store.hasVoted !== true) {
      await becomeVoter(running, logger, startup.signal);
      changeMembership(config.dataDir, { store: { ...membership.store, hasVoted: true } });
    }
    await waitForQuorum(store, logger, startup);
    await removeDiskFailureNote(store, running.memberId);
  }
  // Servers that a reset has left behind may have a quorum among themselves: they must not serve the API or take its address.
  await checked;
  refuseRemoved(config.dataDir);
  if (!isExternal(running) && (await markIfNew(store))) {
    keys.createFirst();
    await skipObjectMigrations(store);
  }
  if (membership === undefined) await keepAddressRanges(store, config, logger, signal);
}
