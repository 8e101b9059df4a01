// What a server on an external etcd has in place of Raft:
//
// - The members are a record for each server below `/balsa/servers/` (server-registry.ts).
// - The leader is the holder of the Lease `kube-controller-manager` (lease-election.ts). It
//   releases the Lease only after its components have stopped.
// - The term, which the leader's fence needs, is the revision at which that Lease was acquired.
// - No data directory ties the server to its cluster, so the key `/balsa/cluster` holds the hash of
//   `sa.pub`. It is checked on each new connection before anything is sent, and every second.
// - The progress of a watch is taken from a watch of all keys, because progress requests are
//   unreliable in many versions of etcd.
import type { Config } from '../config/options.ts';
import { clusterTracesIn } from '../data-directory/has-served.ts';
import { endRemoved } from '../data-directory/left-cluster.ts';
import { readMarker, writeMarker } from '../data-directory/store-choice.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { retry } from '../lib/retry.ts';
import type { Startup } from '../lib/startup.ts';
import { watchWithExactProgress } from '../store/external/exact-progress.ts';
import { ExternalStore } from '../store/external/external.ts';
import { overlayStore } from '../store/overlay-store.ts';
import { type Store, StoreError, type StoreStatus } from '../store/store.ts';
import { etcdClientOptions } from './client-options.ts';
import { claimEtcd, claimKey, clusterIdsOf, isClaimedBy } from './cluster-claim.ts';
import { LeaseElection } from './lease-election.ts';
import { ServerRegistry, serverId } from './server-registry.ts';

const retryMs = 500;
const warnEveryMs = 10_000;

export interface ExternalEtcdOptions {
  readonly config: Config;
  /** The public keys of service account tokens, PEM: the current ones, then the retired. */
  readonly publicKeys: () => string;
  /** Called when this server's caches no longer match etcd. The process should exit. */
  readonly onFatal: (error: Error) => void;
  readonly logger: Logger;
}

/** A server's store in an etcd that runs elsewhere. Nothing but `store.members()` may be used before `open` has resolved. */
export class ExternalEtcd {
  /** The store's members are the cluster's servers and its leader holds the Lease, as the rest of a server expects. */
  readonly store: Store;
  readonly servers: ServerRegistry;
  readonly election: LeaseElection;
  readonly memberId: bigint;
  /** Stands in for Raft's cluster ID, which servers compare after a reset. */
  readonly clusterId = 0n;
  readonly #options: ExternalEtcdOptions;
  readonly #client: ExternalStore;
  #isClaimed = false;

  constructor(options: ExternalEtcdOptions) {
    const { config, logger } = options;
    this.#options = options;
    this.#client = new ExternalStore({
      ...etcdClientOptions(config)!,
      guard: {
        key: claimKey,
        refusal: (answer) =>
          !this.#isClaimed || isClaimedBy(clusterIdsOf(options.publicKeys()), answer)
            ? undefined
            : 'it does not hold this cluster',
        onRewound: (reason) => options.onFatal(new Error(`${reason}, as after a restore: balsad must start again`)),
      },
      logger,
    });
    this.memberId = serverId(config.nodeName);
    this.servers = new ServerRegistry(this.#client, config);
    this.election = new LeaseElection(config.nodeName, logger);
    this.store = overlayStore(this.#client, {
      watch: watchWithExactProgress(this.#client),
      members: () => this.servers.members(),
      status: () => this.#status(),
      isLeader: () => this.election.isLeader,
      onLeadership: (listener) => this.election.onChange(listener),
    });
  }

  /**
   * Waits for etcd, however long that takes, and enters this server there. Throws when it holds no cluster, or another one, and this
   * node is not new. `onCreating` is called before an empty etcd is claimed.
   */
  async open(startup: Startup, signal: AbortSignal, onCreating: () => void): Promise<void> {
    const { config, logger } = this.#options;
    const { dataDir, nodeName, nodeIp } = config;
    const marker = readMarker(dataDir);
    // The keys of Secrets are made before etcd is claimed, so an interrupted first start leaves them.
    const isNew = marker === undefined && clusterTracesIn(dataDir).every((name) => name === 'pki/secrets-keys.json');
    const [clusterId = '', ...otherIds] = clusterIdsOf(this.#options.publicKeys());
    const claim = async (): Promise<void> => {
      await claimEtcd(this.#client, { clusterId, otherIds, isNew, moved: marker?.moved, onCreating });
      this.#isClaimed = true;
      writeMarker(dataDir);
      if (!(await this.servers.announce(nodeName, nodeIp))) endRemoved(dataDir);
    };
    let warnAt = 0;
    await retry(claim, {
      intervalMs: retryMs,
      signal,
      isRetryable: (error) => error instanceof StoreError,
      onRetry(error) {
        startup.signal?.throwIfAborted();
        if (performance.now() < warnAt) return;
        warnAt = performance.now() + warnEveryMs;
        const waiting = `waiting for etcd (${errorMessage(error)}): check that it runs and has a quorum, and --store-endpoints, --etcd-cafile, --etcd-certfile and --etcd-keyfile`;
        logger.warn(waiting);
        startup.onWaiting?.(waiting);
      },
    });
  }

  problem(): string | undefined {
    return this.#client.problem;
  }

  async moveLeader(member: bigint): Promise<void> {
    const server = (await this.servers.members()).find(({ id }) => id === member);
    if (server === undefined) throw new StoreError('member_not_found', 'that server was removed');
    await this.election.transfer(server.name);
  }

  refuseRequests(): void {
    void this.#client.stop();
  }

  stop(): Promise<void> {
    return this.#client.stop();
  }

  async #status(): Promise<StoreStatus> {
    const problem = this.problem();
    if (problem !== undefined) throw new StoreError('unavailable', problem);
    const status = await this.#client.status();
    const { leaderName, term } = this.election;
    return {
      ...status,
      memberId: this.memberId,
      leader: leaderName === '' ? 0n : serverId(leaderName),
      raftTerm: term,
    };
  }
}
