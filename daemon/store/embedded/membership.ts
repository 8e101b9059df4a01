import { LeaderQuestion_Kind } from '../../../proto/generated/raft/messages.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { ConfigChangeStep } from '../../raft/config-change.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import type { Member } from '../store.ts';
import { storeError } from '../store-error-table.ts';
import { deriveMemberId } from './identity.ts';
import type { RaftThread } from './raft-thread.ts';
import type { MemberRecord } from './raft-thread-protocol.ts';

/** Learners there may be at a time, as etcd's `--max-learners`. */
const maxLearners = 1;

/** Within which a leader hears from every member that is up, many times over, however busy their machines; `etcdctl` waits for 5 s. */
const silenceLimitMs = 3_000;
const pollIntervalMs = 50;

const refused = (message: string) => new GrpcError(grpcStatus.failedPrecondition, `etcdserver: ${message}`);

/** Changes of the cluster's members, held to etcd's rules: no change that could cost the quorum is begun. */
export class MembershipChanges {
  readonly #thread: RaftThread;
  readonly #clusterId: bigint;
  readonly #members: () => Promise<readonly Member[]>;

  constructor(thread: RaftThread, clusterId: bigint, members: () => Promise<readonly Member[]>) {
    this.#thread = thread;
    this.#clusterId = clusterId;
    this.#members = members;
  }

  async add(peerUrls: readonly string[], isLearner: boolean, learnerLimit = maxLearners): Promise<Member> {
    checkPeerUrlSyntax(peerUrls);
    const members = await this.#members();
    if (!isLearner) checkQuorumAfter(members, 1, undefined);
    // A dead member is removed before another takes its place: with both, fewer could fail than before. A learner is to vote, too.
    const voters = members.filter((member) => !member.isLearner).map((member) => member.id);
    if (!(await this.areUp(voters))) throw storeError('unhealthy_cluster');
    checkPeerUrls(members, peerUrls);
    if (isLearner && members.filter((member) => member.isLearner).length >= learnerLimit) {
      throw refused('too many learner members in cluster');
    }
    const id = deriveMemberId('', peerUrls, `${this.#clusterId}/${Date.now()}`);
    const record = { id, name: '', peerUrls, clientUrls: [] };
    await this.#change({ type: isLearner ? 'addLearner' : 'addVoter', id }, record);
    return { id: BigInt(id), name: '', peerUrls, clientUrls: [], isLearner };
  }

  /** Whether the leader hears from all of these members. */
  async areUp(ids: readonly bigint[]): Promise<boolean> {
    return (await this.heardFrom(ids, ids.length)).size === ids.length;
  }

  async remove(id: bigint): Promise<void> {
    const members = await this.#members();
    const member = find(members, id);
    if (!member.isLearner) {
      checkQuorumAfter(members, -1, id);
      await this.#checkActiveAfterRemoval(members, id);
    }
    await this.#change({ type: 'remove', id: Number(id) });
  }

  /** Records what has changed of a member; nothing about its vote. */
  async update(id: bigint, changed: Partial<Omit<MemberRecord, 'id'>>): Promise<void> {
    const members = await this.#members();
    const { name, peerUrls, clientUrls } = find(members, id);
    const others = members.filter((member) => member.id !== id);
    if (changed.peerUrls !== undefined) checkPeerUrls(others, changed.peerUrls);
    const record = { id: Number(id), name, peerUrls, clientUrls, ...changed };
    await this.#change({ type: 'update', id: record.id }, record);
  }

  /**
   * Records a member's own word on its name and URLs. Another's record may still have the same peer URL: members can swap
   * addresses, and one of them has to be first.
   */
  async publish(record: MemberRecord): Promise<void> {
    await this.#change({ type: 'update', id: record.id }, record);
  }

  async promote(id: bigint): Promise<void> {
    const member = find(await this.#members(), id);
    const ready = await this.#thread.ask(LeaderQuestion_Kind.CAUGHT_UP, id);
    if (ready !== 1) throw refused('can only promote a learner member which is in sync with leader');
    if (!member.isLearner) throw refused('can only promote a learner member');
    await this.#change({ type: 'addVoter', id: Number(id) });
  }

  /** Takes a member's vote: it has what the others have, and counts for no majority. */
  async demote(id: bigint): Promise<void> {
    const members = await this.#members();
    if (find(members, id).isLearner) throw refused('can only demote a voting member');
    if (members.filter((member) => !member.isLearner).length === 1)
      throw refused('the only voting member cannot be demoted');
    await this.#checkActiveAfterRemoval(members, id);
    await this.#change({ type: 'addLearner', id: Number(id) });
  }

  /**
   * A member that is down may go at any time; one that is up only while those that remain up are a majority without it. Fails
   * with `unhealthy_cluster`, as etcd does.
   */
  async #checkActiveAfterRemoval(members: readonly Member[], id: bigint): Promise<void> {
    const others = members.filter((member) => !member.isLearner && member.id !== id).map((member) => member.id);
    const quorum = (others.length >> 1) + 1;
    const up = await this.heardFrom(others, quorum);
    if (up.size < quorum && (await this.heardFrom([id], 1)).size > 0) throw storeError('unhealthy_cluster');
  }

  /**
   * Which of the members are up, or the first `enough` of them: those heard from after the question was asked. A member that died just
   * now has left traces that say otherwise.
   */
  async heardFrom(members: readonly bigint[], enough: number): Promise<ReadonlySet<bigint>> {
    const up = new Set<bigint>();
    // The answer shows that somebody leads: its followers will be heard from now on.
    await this.#thread.ask(LeaderQuestion_Kind.SILENCE, members[0] ?? 0n);
    const since = performance.now();
    const hasResult = async (): Promise<boolean> => {
      const elapsed = performance.now() - since;
      for (const each of members) {
        const silence = await this.#thread.ask(LeaderQuestion_Kind.SILENCE, each);
        if (silence >= 0 && silence <= elapsed) up.add(each);
      }
      return up.size >= enough || elapsed > silenceLimitMs;
    };
    await pollUntil(hasResult, { intervalMs: pollIntervalMs });
    return up;
  }

  async #change(step: ConfigChangeStep, member?: MemberRecord): Promise<void> {
    await this.#thread.request((request) => ({ type: 'changeMembers', request, step, member }));
  }
}

export function checkPeerUrlSyntax(peerUrls: readonly string[]): void {
  if (peerUrls.length === 0 || !peerUrls.every(isPeerUrl)) {
    throw new GrpcError(grpcStatus.invalidArgument, 'etcdserver: given member URLs are invalid');
  }
}

function isPeerUrl(url: string): boolean {
  const parsed = URL.parse(url);
  return parsed !== null && ['http:', 'https:'].includes(parsed.protocol) && parsed.port !== '';
}

function checkPeerUrls(others: readonly Member[], peerUrls: readonly string[]): void {
  if (others.some((member) => member.peerUrls.some((url) => peerUrls.includes(url)))) {
    throw refused('Peer URLs already exists');
  }
}

function find(members: readonly Member[], id: bigint): Member {
  const member = members.find((each) => each.id === id);
  if (member === undefined) throw storeError('member_not_found');
  return member;
}

/** Whether the members that have ever started would still be a majority of the voters after the change. */
function checkQuorumAfter(members: readonly Member[], change: 1 | -1, removed: bigint | undefined): void {
  const voters = members.filter((member) => !member.isLearner);
  const started = voters.filter((member) => member.name !== '' && member.id !== removed).length;
  // A single member may always be given its second: there is no other way to grow.
  if (change === 1 && voters.length === 1 && started === 1) return;
  const after = voters.length + change;
  if (started < (after >> 1) + 1) throw refused('re-configuration failed due to not enough started members');
}
