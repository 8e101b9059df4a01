import {
  CampaignRequest,
  CampaignResponse,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from '../../../proto/generated/etcd/election.ts';
import type { GrpcCall } from '../../transport/grpc/server.ts';
import type { EmbeddedStore } from '../embedded/embedded-store.ts';
import { keyValueToWire } from '../etcd-messages.ts';
import type { KeyValue } from '../store.ts';
import type { AuthGate } from './auth-gate.ts';
import { headerOf } from './header.ts';
import { inWordsOnly, LockQueue, leaseOf, wordsOf } from './lock-queue.ts';
import type { ServiceMethods } from './services.ts';

/** Elections for clients that cannot hold them by themselves. */
export function electionMethods(store: EmbeddedStore, gate: AuthGate): ServiceMethods {
  const leaderResponse = (kv: KeyValue, revision: number) =>
    LeaderResponse.encode({ header: headerOf(store, revision), kv: keyValueToWire(kv) }).finish();

  const observe = async (call: GrpcCall, name: Buffer): Promise<void> => {
    let drained = () => {};
    call.onDrain = () => drained();
    const tell = async (kv: KeyValue, revision: number): Promise<void> => {
      if (call.send(leaderResponse(kv, revision))) return;
      await new Promise<void>((resolve) => {
        drained = resolve;
      });
    };
    const queue = new LockQueue(store, gate, call.caller, name);
    for (;;) {
      const holder = await queue.holder();
      const leader = holder.kv ?? (await queue.newcomer(holder.revision));
      const since = holder.kv === undefined ? leader.modRevision : holder.revision;
      await tell(leader, since);
      for await (const change of await queue.changes({ key: leader.key, startRevision: since + 1 })) {
        if (change.type === 'delete') break;
        await tell(change.kv, change.revision);
      }
    }
  };

  return {
    unary: {
      Campaign: inWordsOnly(async (request, caller) => {
        const { name, lease: given, value } = CampaignRequest.decode(request);
        const lease = await leaseOf(store, gate, caller, given);
        const queue = new LockQueue(store, gate, caller, name);
        const entry = await queue.enter(lease, value);
        if (!entry.value.equals(value)) await queue.rewrite(entry, lease, value);
        await queue.turn(entry);
        const leader: LeaderKey = { name, key: entry.key, rev: BigInt(entry.createRevision), lease };
        return CampaignResponse.encode({ header: headerOf(store, entry.revision), leader }).finish();
      }),
      Proclaim: inWordsOnly(async (request, caller) => {
        const { leader, value } = ProclaimRequest.decode(request);
        const { name, key, rev, lease } = required(leader);
        const queue = new LockQueue(store, gate, caller, name);
        const entry = { key, createRevision: Number(rev) };
        const revision = await queue.rewrite(entry, await leaseOf(store, gate, caller, lease), value);
        return ProclaimResponse.encode({ header: headerOf(store, revision) }).finish();
      }),
      Leader: inWordsOnly(async (request, caller) => {
        const { name } = LeaderRequest.decode(request);
        const { kv, revision } = await new LockQueue(store, gate, caller, name).holder();
        if (kv === undefined) throw new Error('election: no leader');
        return leaderResponse(kv, revision);
      }),
      Resign: inWordsOnly(async (request, caller) => {
        const { name, key, rev } = required(ResignRequest.decode(request).leader);
        const revision = await new LockQueue(store, gate, caller, name).leave({ key, createRevision: Number(rev) });
        return ResignResponse.encode({ header: headerOf(store, revision) }).finish();
      }),
    },
    stream: {
      Observe: (call) => {
        call.onMessage = (request) => {
          observe(call, LeaderRequest.decode(request).name).catch((error: unknown) => call.end(wordsOf(error)));
        };
        call.onEnd = () => {
          // The answer goes on until the client has enough.
        };
      },
    },
  };
}

function required(leader: LeaderKey | undefined): LeaderKey {
  if (leader === undefined) throw new Error('"leader" field must be provided');
  return leader;
}
