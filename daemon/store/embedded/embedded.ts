import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '../../lib/logger.ts';
import type { Buckets } from '../../lib/metrics/buckets.ts';
import { makeDurableDirectory } from '../../lib/replace-file.ts';
import { pollUntil } from '../../lib/retry.ts';
import { startGrpcServer } from '../../transport/grpc/server.ts';
import type { Renewals } from '../../transport/tls/renewals.ts';
import type { Revocations } from '../../transport/tls/revocations.ts';
import { storeMetrics } from '../etcd/metrics.ts';
import { plainHandler } from '../etcd/plain.ts';
import { etcdMethods } from '../etcd/services.ts';
import type { SnapshotStream } from '../snapshot/snapshot-file.ts';
import { type Store, StoreError, type StoreFault } from '../store.ts';
import { storeCallStatus } from '../store-error-table.ts';
import type { Retention } from './auto-compaction.ts';
import { refuseClonedMember } from './cloned-member.ts';
import { markDiverged, refuseDivergedMember } from './diverged-member.ts';
import { EmbeddedStore, maxRequestBytes } from './embedded-store.ts';
import { deriveClusterId, deriveMemberId, type Identity, randomToken } from './identity.ts';
import type { MembershipChanges } from './membership.ts';
import type { NativeStore } from './native.ts';
import { openMember } from './open-member.ts';
import { RaftThread } from './raft-thread.ts';
import { loadMembers, type PeerSetup, type RaftThreadSetup } from './raft-thread-protocol.ts';

/** PEM certificates; `ca` is what the other side must show a certificate of. */
export interface StoreTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  /** The certificates that are refused although `ca` has signed them. */
  readonly revocations?: Revocations;
  /** When these have other values. */
  readonly renewals?: Renewals;
}

export interface Listen {
  readonly host: string;
  /** 0: any free one. */
  readonly port: number;
  /** Without it connections are in the clear, as tests have them. */
  readonly tls?: StoreTls;
}

export interface EmbeddedStoreOptions {
  /** Where everything is kept; made if absent. */
  readonly dataDir: string;
  /** This member has run before, so a store that is absent was lost. */
  readonly mustExist?: boolean;
  /** Outside `dataDir`: see position-file.ts. */
  readonly positionFile?: string;
  readonly nodeName: string;
  /** A token that distinguishes a new cluster from others made of the same names; random if absent. All members must use the same token. */
  readonly clusterToken?: string;
  /** Serves etcd's API to clients. */
  readonly clientListen?: Listen;
  /** Serves the other members. */
  readonly peerListen?: Listen;
  /** Where other members and clients find this one; from the listeners if absent. */
  readonly peerUrls?: readonly string[];
  readonly clientUrls?: readonly string[];
  /** Peer URLs at which other members are looked for, besides their recorded ones. */
  readonly peerSeeds?: readonly string[];
  /** The members of a new cluster, this one too; this one alone if absent. Used at the first start only. */
  readonly initialMembers?: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
  /** Join a cluster that has added this member: what its MemberAdd answered. Used at the first start only. */
  readonly join?: {
    readonly memberId: number;
    readonly clusterId: bigint;
    readonly members: readonly { readonly id: number; readonly name: string; readonly peerUrls: readonly string[] }[];
  };
  /** How much history is kept (default: that of 300 seconds). */
  readonly autoCompaction?: Retention;
  /** Seconds between two comparisons of what the members hold (default 3600); see `corruption-check.ts`. */
  readonly corruptionCheck?: number;
  /** Milliseconds (default 100 and 1000). */
  readonly heartbeatInterval?: number;
  readonly electionTimeout?: number;
  /** Bytes on disk beyond which no writes are taken (default 2 GiB). */
  readonly quotaBytes?: number;
  readonly logger: Logger;
  /** The store can do nothing any more; the process should end. Throws in the background if absent. */
  readonly onFatal?: (error: Error) => void;
  /** This member was removed from its cluster while it ran: it can do nothing any more. */
  readonly onRemoved?: () => void;
}

export interface RunningStore {
  readonly store: Store;
  /** Set for a test cluster. */
  readonly isInMemory?: true;
  /** Where clients are served, once they are. */
  readonly clientAddress: { readonly host: string; readonly port: number } | undefined;
  readonly peerAddress: { readonly host: string; readonly port: number } | undefined;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Changes of the members; every member takes them and the leader makes them. */
  readonly membership: MembershipChanges;
  /** The store's snapshot with a text that `snapshotStatus` gives back. */
  labelledSnapshot(label: string): Promise<SnapshotStream>;
  /** Resolves when that member leads. Fails with `timeout` when it does not soon. */
  moveLeader(member: bigint): Promise<void>;
  /** Lets another voter lead, if this member does and another is alive. */
  handOver(): Promise<void>;
  /** Says so when this member has had no leader for longer than an election takes, or answers no reads. */
  problem(): string | undefined;
  /** What is wrong with this member at the moment. */
  faults?(): StoreFault[];
  /** The metrics that etcd's alerts and dashboards read, as text. */
  alertMetrics?(): Promise<string>;
  /** The Raft log's fsyncs so far, in seconds. */
  readonly fsyncs?: Buckets;
  /** Fails every request from now on with `unavailable`, instead of letting it time out. Only `stop` is left to do. */
  refuseRequests(): void;
  stop(): Promise<void>;
}

/** An ordinary election must not take all servers out of their load balancer. */
const electionGraceMs = 3000;

/**
 * Opens (or makes) this member's store and begins to take part in its cluster. Resolves once it takes requests; a single
 * member then leads already. Throws when the directory is unusable or an address is taken.
 */
export async function startEmbeddedStore(options: EmbeddedStoreOptions): Promise<RunningStore> {
  const { logger, dataDir } = options;
  makeDurableDirectory(dataDir, 0o700);
  // A reset opens the store without peers.
  if (options.peerListen !== undefined) refuseDivergedMember(dataDir);
  const { native, identity } = openMember(options, () =>
    options.join === undefined ? foundCluster(options) : joinCluster(options.join),
  );
  await closeIfCloned(native, identity, options);

  let store: EmbeddedStore | undefined;
  let led = false;
  let leaderlessSince: number | undefined = performance.now();
  const { peerListen } = options;
  const thread = new RaftThread(
    native,
    threadSetup(join(dataDir, 'db'), identity, options),
    {
      onState: (state) => {
        logger.debug({ role: state.role, leader: state.leader, term: state.term }, 'Raft state changed');
        leaderlessSince = state.leader === 0 ? (leaderlessSince ?? performance.now()) : undefined;
        if (state.leading === led) return;
        led = state.leading;
        logger.info(
          { term: state.term, leading: led },
          led ? 'this member became leader' : 'this member lost leadership',
        );
        store?.leadershipChanged(led);
      },
      onFatal: ({ message, isDiverged }) => {
        if (isDiverged) markDiverged(dataDir, logger);
        const error = new Error(`the store has failed: ${message}`);
        // The thread's message handler would catch a throw.
        if (options.onFatal === undefined) void Promise.reject(error);
        else options.onFatal(error);
      },
      onRemoved: () => {
        logger.warn({}, 'this member has been removed from the cluster');
        options.onRemoved?.();
      },
    },
    logger,
  );
  store = new EmbeddedStore(native, thread, BigInt(identity.memberId), identity.clusterId, dataDir);
  const peerAddress = await thread.started;
  const unfollow = peerListen?.tls?.renewals?.(() => thread.renewPeerTls(peerTls(peerListen)!));
  // A single member needs nobody: by the time its first read is confirmed it leads.
  const voters = thread.state?.config.voters ?? [];
  if (voters.length === 1 && voters[0] === identity.memberId) await waitUntilLeading(thread, logger);

  const running = store;
  running.onClose(running.diskGuard.monitor(logger));
  const background = new AbortController();
  if (peerListen !== undefined) void publish(running, options, background.signal);
  const { clientListen } = options;
  const methods = etcdMethods(running);
  const clients =
    clientListen &&
    (await startGrpcServer({
      host: clientListen.host,
      port: clientListen.port,
      tls: clientListen.tls,
      methods,
      maxMessageBytes: maxRequestBytes + 512 * 1024,
      plain: plainHandler(running, methods),
      statusOf: storeCallStatus,
      logger,
    }));
  return {
    store,
    clientAddress: clients?.address,
    peerAddress,
    memberId: BigInt(identity.memberId),
    clusterId: identity.clusterId,
    membership: running.membership,
    labelledSnapshot: (label) => running.snapshotStream(label),
    moveLeader: (member) => running.moveLeader(Number(member)),
    handOver: async () => void (await thread.request((request) => ({ type: 'handOver', request }))),
    problem() {
      const isLeaderless = leaderlessSince !== undefined && performance.now() - leaderlessSince > electionGraceMs;
      if (!isLeaderless && !thread.areReadsStalled) return undefined;
      const fault = isLeaderless
        ? 'the store has no leader: this server does not reach a quorum'
        : 'the store answers no reads: this server has fallen behind the leader, or does not reach it';
      return [fault, running.diskGuard.problem()].filter(Boolean).join('; ');
    },
    faults: () => running.faults(),
    alertMetrics: () => storeMetrics(running, 'etcd_'),
    fsyncs: running.thread.fsyncs,
    refuseRequests: () => running.close(),
    stop: async () => {
      background.abort();
      unfollow?.();
      await clients?.stop();
      running.close();
      await thread.stop();
      native.close();
    },
  };
}

/** A slow disk, or a long log to apply, can take longer than a read may. */
async function waitUntilLeading(thread: RaftThread, logger: Logger): Promise<void> {
  for (;;)
    try {
      await thread.confirmRead();
      return;
    } catch (err) {
      if (!(err instanceof StoreError) || err.code !== 'timeout') throw err;
      logger.warn({ err }, 'the store is slow to start');
    }
}

async function closeIfCloned(native: NativeStore, identity: Identity, options: EmbeddedStoreOptions): Promise<void> {
  const { dataDir, peerListen, peerUrls: [url] = [], logger } = options;
  if (peerListen === undefined || url === undefined) return;
  try {
    await refuseClonedMember({
      dataDir,
      identity,
      url,
      members: loadMembers(native),
      tls: peerTls(peerListen),
      logger,
    });
  } catch (error) {
    native.close();
    throw error;
  }
}

function threadSetup(
  directory: string,
  identity: Identity,
  options: EmbeddedStoreOptions,
): Omit<RaftThreadSetup, 'alone' | 'fsyncs' | 'commits'> {
  const { logger, nodeName, peerListen } = options;
  return {
    dataDir: directory,
    positionFile: options.positionFile,
    memberId: identity.memberId,
    clusterId: String(identity.clusterId),
    name: nodeName,
    heartbeatInterval: options.heartbeatInterval ?? 100,
    electionTimeout: options.electionTimeout ?? 1000,
    autoCompaction: options.autoCompaction ?? 300,
    corruptionCheck: options.corruptionCheck ?? 3600,
    peer: peerListen && peerSetup(peerListen, options),
    bootstrap: identity.bootstrap,
    knownPeers: identity.joined ?? [],
    logLevel: logger.level,
  };
}

/** The store's thread passes all of this on to `connectPeers`. */
function peerSetup(listen: Listen, options: EmbeddedStoreOptions): PeerSetup {
  const [url] = options.peerUrls ?? [];
  return {
    listen: { host: listen.host, port: listen.port },
    tls: peerTls(listen),
    ...(url === undefined ? {} : { discovery: { url, seeds: options.peerSeeds ?? [] } }),
  };
}

/** As it is now, and fit to be sent to the store's thread. */
function peerTls({ tls }: Listen): PeerSetup['tls'] {
  return tls && { cert: tls.cert, key: tls.key, ca: tls.ca, revocations: tls.revocations };
}

function joinCluster({ memberId, clusterId, members }: NonNullable<EmbeddedStoreOptions['join']>): Identity {
  return { memberId, clusterId, joined: members.map((member) => ({ ...member, clientUrls: [] })) };
}

function foundCluster(options: EmbeddedStoreOptions): Identity {
  const { nodeName } = options;
  const own = { name: nodeName, peerUrls: options.peerUrls ?? listenUrls(options.peerListen) };
  const initial = options.initialMembers ?? [own];
  if (initial.length > 1 && options.clusterToken === undefined) {
    throw new Error('a cluster of several members needs a cluster token, the same on each');
  }
  const token = options.clusterToken ?? randomToken();
  const bootstrap = initial.map(({ name, peerUrls }) => ({
    id: deriveMemberId(name, peerUrls, token),
    name,
    peerUrls,
    // The same on every member; each makes its own known later. A single one may do so at once.
    clientUrls: initial.length === 1 ? (options.clientUrls ?? listenUrls(options.clientListen)) : [],
  }));
  const self = bootstrap.find((member) => member.name === nodeName);
  if (self === undefined) throw new Error(`the initial members do not name this node, ${nodeName}`);
  const ids = bootstrap.map((member) => member.id);
  return { memberId: self.id, clusterId: deriveClusterId(ids, token), bootstrap };
}

function listenUrls(listen: Listen | undefined): string[] {
  if (listen === undefined) return [];
  return [`${listen.tls === undefined ? 'http' : 'https'}://${listen.host}:${listen.port}`];
}

/** Milliseconds between two attempts of a member to make itself known. */
const publishIntervalMs = 500;

/** Tells the cluster this member's name and URLs: whoever added it could not know them all, and its address may have changed. */
async function publish(store: EmbeddedStore, options: EmbeddedStoreOptions, signal: AbortSignal): Promise<void> {
  const clientUrls = options.clientUrls ?? listenUrls(options.clientListen);
  const ensurePublished = async (): Promise<boolean> => {
    try {
      const own = (await store.members()).find((member) => member.id === store.memberId);
      if (own !== undefined) {
        const { nodeName: name, peerUrls = own.peerUrls } = options;
        if (isDeepStrictEqual([own.name, own.peerUrls, own.clientUrls], [name, peerUrls, clientUrls])) return true;
        await store.membership.publish({ id: Number(own.id), name, peerUrls, clientUrls });
      }
    } catch (error) {
      if (!signal.aborted) options.logger.debug({ err: error }, 'cannot publish this member to the cluster yet');
    }
    return false;
  };
  await pollUntil(() => signal.aborted || ensurePublished(), { intervalMs: publishIntervalMs, ref: false });
}
