import {
  CompactionRequest,
  CompactionResponse,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  MemberListRequest,
  MemberListResponse,
  SnapshotResponse,
  StatusRequest,
  StatusResponse,
} from '../../../proto/generated/etcd/messages.ts';
import {
  decodeDeleteRange,
  decodePut,
  decodeRange,
  decodeTxn,
  encodeDeleteRange,
  encodePut,
  encodeRange,
  encodeTxn,
} from '../etcd-messages.ts';
import type {
  DeleteRangeRequest,
  KeyValue,
  LeaseStatus,
  Member,
  PutRequest,
  RangeRequest,
  RangeResult,
  Store,
  StoreStatus,
  TxnRequest,
  TxnResult,
  Watcher,
  WatchHandler,
  WatchRequest,
} from '../store.ts';
import { storeError } from '../store-error-table.ts';
import type { Connection } from './connection.ts';
import { Endpoints, type EndpointsOptions } from './endpoints.ts';
import { ExternalWatches } from './external-watch.ts';

export interface ExternalStoreOptions extends EndpointsOptions {
  /** Milliseconds one request may take (default 7000). */
  readonly timeout?: number;
}

/** The `Store` seam on an etcd v3 cluster that runs elsewhere. It elects nobody: `isLeader` is always true. */
export class ExternalStore implements Store {
  readonly #endpoints: Endpoints;
  readonly #watches: ExternalWatches;
  readonly #timeoutMs: number;

  constructor(options: ExternalStoreOptions) {
    this.#timeoutMs = options.timeout ?? 7000;
    this.#endpoints = new Endpoints(options, () => this.#watches.reconnect());
    this.#watches = new ExternalWatches(() => this.#connection(), options.logger);
  }

  /** Why no endpoint could be used at the last check. Only kept with several endpoints or a guard. */
  get problem(): string | undefined {
    return this.#endpoints.problem;
  }

  /** Logs in, if there is a user to log in as, and makes sure that somebody answers. */
  async connect(): Promise<void> {
    await this.status();
  }

  #connection(): Promise<Connection> {
    return this.#endpoints.use(true, (connection) => connection);
  }

  #read(path: string, request: Uint8Array): Promise<Buffer> {
    return this.#endpoints.use(true, (connection) => connection.call(path, request, this.#timeoutMs, true));
  }

  #write(path: string, request: Uint8Array): Promise<Buffer> {
    return this.#endpoints.use(false, (connection) => connection.call(path, request, this.#timeoutMs, false));
  }

  #noted<T extends { readonly revision: number }>(result: T): T {
    this.#endpoints.saw(result.revision);
    return result;
  }

  async range(request: RangeRequest): Promise<RangeResult> {
    return this.#noted(decodeRange(await this.#read('/etcdserverpb.KV/Range', encodeRange(request))));
  }

  async put(request: PutRequest): Promise<{ revision: number; prevKv?: KeyValue }> {
    return this.#noted(decodePut(await this.#write('/etcdserverpb.KV/Put', encodePut(request))));
  }

  async deleteRange(
    request: DeleteRangeRequest,
  ): Promise<{ revision: number; deleted: number; prevKvs: readonly KeyValue[] }> {
    const response = await this.#write('/etcdserverpb.KV/DeleteRange', encodeDeleteRange(request));
    return this.#noted(decodeDeleteRange(response));
  }

  async txn(request: TxnRequest): Promise<TxnResult> {
    return this.#noted(decodeTxn(await this.#write('/etcdserverpb.KV/Txn', encodeTxn(request))));
  }

  async watch(request: WatchRequest, handler: WatchHandler): Promise<Watcher> {
    if (request.key.length === 0) throw storeError('empty_key');
    return this.#watches.start(request, handler);
  }

  async compact(revision: number): Promise<void> {
    const request = CompactionRequest.encode({ revision: BigInt(revision), physical: false }).finish();
    CompactionResponse.decode(await this.#write('/etcdserverpb.KV/Compact', request));
  }

  async leaseGrant(ttlSeconds: number, id = 0n): Promise<{ id: bigint; ttl: number }> {
    const request = LeaseGrantRequest.encode({ TTL: BigInt(Math.trunc(ttlSeconds)), ID: id }).finish();
    const response = LeaseGrantResponse.decode(await this.#write('/etcdserverpb.Lease/LeaseGrant', request));
    return { id: response.ID, ttl: Number(response.TTL) };
  }

  async leaseRevoke(id: bigint): Promise<void> {
    const request = LeaseRevokeRequest.encode({ ID: id }).finish();
    LeaseRevokeResponse.decode(await this.#write('/etcdserverpb.Lease/LeaseRevoke', request));
  }

  /** A stream of one request has one response, as a unary call does. */
  async leaseKeepAlive(id: bigint): Promise<{ ttl: number }> {
    const request = LeaseKeepAliveRequest.encode({ ID: id }).finish();
    const { TTL } = LeaseKeepAliveResponse.decode(await this.#read('/etcdserverpb.Lease/LeaseKeepAlive', request));
    if (TTL <= 0n) throw storeError('lease_not_found');
    return { ttl: Number(TTL) };
  }

  async leaseTimeToLive(id: bigint, keys: boolean): Promise<LeaseStatus> {
    const request = LeaseTimeToLiveRequest.encode({ ID: id, keys }).finish();
    const response = LeaseTimeToLiveResponse.decode(await this.#read('/etcdserverpb.Lease/LeaseTimeToLive', request));
    return { id, ttl: Number(response.TTL), grantedTtl: Number(response.grantedTTL), keys: response.keys };
  }

  async leases(): Promise<readonly bigint[]> {
    const request = LeaseLeasesRequest.encode({}).finish();
    const response = await this.#read('/etcdserverpb.Lease/LeaseLeases', request);
    return LeaseLeasesResponse.decode(response).leases.map(({ ID }) => ID);
  }

  async *snapshot(): AsyncIterable<Buffer> {
    const responses = (await this.#connection()).stream('/etcdserverpb.Maintenance/Snapshot', Buffer.alloc(0));
    for await (const response of responses) yield SnapshotResponse.decode(response).blob;
  }

  async members(): Promise<readonly Member[]> {
    const request = MemberListRequest.encode({ linearizable: true }).finish();
    const response = await this.#read('/etcdserverpb.Cluster/MemberList', request);
    return MemberListResponse.decode(response).members.map((member) => ({
      id: member.ID,
      name: member.name,
      peerUrls: member.peerURLs,
      clientUrls: member.clientURLs,
      isLearner: member.isLearner,
    }));
  }

  async status(): Promise<StoreStatus> {
    const request = StatusRequest.encode({}).finish();
    const response = StatusResponse.decode(await this.#read('/etcdserverpb.Maintenance/Status', request));
    return {
      version: response.version,
      clusterId: response.header?.clusterId ?? 0n,
      memberId: response.header?.memberId ?? 0n,
      revision: Number(response.header?.revision ?? 0n),
      // etcd's status does not report this.
      compactRevision: 0,
      leader: response.leader,
      raftIndex: Number(response.raftIndex),
      raftTerm: Number(response.raftTerm),
      raftAppliedIndex: Number(response.raftAppliedIndex),
      dbSize: Number(response.dbSize),
      dbSizeInUse: Number(response.dbSizeInUse),
      dbSizeQuota: Number(response.dbSizeQuota),
      isLearner: response.isLearner,
      errors: response.errors,
    };
  }

  isLeader(): boolean {
    return true;
  }

  onLeadership(_listener: (leader: boolean) => void): () => void {
    return () => {};
  }

  async stop(): Promise<void> {
    this.#watches.close();
    this.#endpoints.close();
  }
}
