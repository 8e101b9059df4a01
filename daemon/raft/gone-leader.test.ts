import t, { type Test } from 'tap';
import { createLogger } from '../lib/logger.ts';
import { statusOf } from '../transport/grpc/status.ts';
import { type Message, message } from './message.ts';
import { connectPeers, type PeerServer } from './peer-transport.ts';
import { RaftNode } from './raft-node.ts';
import { MemoryStorage } from './storage.ts';
import type { PeerHandler } from './transport.ts';

const electionTicks = 10;

/** Member 1 of three, which has heard from 2 that it leads term 1. */
function follower(voters = [1, 2, 3]): RaftNode {
  const storage = new MemoryStorage();
  storage.setConfig({ voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false });
  const node = new RaftNode({ id: 1, storage, electionTicks, heartbeatTicks: 1, random: (limit) => limit - 1 });
  node.step(message({ type: 'heartbeat', from: 2, to: 1, term: 1 }));
  return node;
}

/** Advances the node until it stands for election, and returns the number of ticks. */
function tickUntilElection(node: RaftNode): number {
  for (let ticks = 1; ; ticks++) {
    node.tick();
    if (node.raft.role !== 'follower') return ticks;
  }
}

t.test('who sees its leader end stands for election soon, and votes', async (t) => {
  const node = follower();
  const question = message({ type: 'preVote', from: 3, to: 1, term: 2 });
  const answers = () => node.raft.outboxAfterSync.filter(({ type }) => type === 'preVoteResponse');
  node.step(question);
  t.strictSame(answers(), [], 'while it hears its leader it does not listen');
  node.reportGone(3);
  t.equal(node.raft.leader, 2, 'another one has ended');
  node.reportGone(2);
  t.equal(node.raft.leader, 0);
  node.step(question);
  t.match(answers(), [{ to: 3, reject: false }]);
  t.ok(tickUntilElection(node) <= 5);
});

t.test('a heartbeat from a leader reported as gone restores the election timeout', async (t) => {
  const node = follower();
  node.reportGone(2);
  node.step(message({ type: 'heartbeat', from: 2, to: 1, term: 1 }));
  t.equal(node.raft.leader, 2);
  const ticks = tickUntilElection(node);
  t.ok(ticks >= electionTicks, `the election began after ${ticks} ticks`);
});

function answer(node: RaftNode, type: 'preVoteResponse' | 'voteResponse', term: number, reject: boolean): void {
  while (node.hasReady()) {
    node.ready();
    node.advance();
  }
  node.step(message({ type, from: 3, to: 1, term, reject }));
}

/** Wins the pre-vote, and returns the ticks until the next pre-vote. */
function ticksAfterVote(node: RaftNode, isRefused: boolean): number {
  answer(node, 'preVoteResponse', node.raft.term + 1, false);
  if (isRefused) answer(node, 'voteResponse', node.raft.term, true);
  let ticks = 0;
  for (; node.raft.role === 'candidate'; ticks++) node.tick();
  return ticks;
}

t.test('a vote that splits after the end of the leader is repeated soon, a few times', async (t) => {
  const node = follower();
  node.reportGone(2);
  tickUntilElection(node);
  t.equal(ticksAfterVote(node, false), 19, 'an answer that is only slow is waited for');
  t.strictSame(
    [1, 2, 3, 4].map(() => ticksAfterVote(node, true)),
    [5, 5, 5, 19],
  );

  const another = follower();
  another.reportGone(2);
  another.step(message({ type: 'heartbeat', from: 2, to: 1, term: 1 }));
  tickUntilElection(another);
  t.equal(ticksAfterVote(another, true), 19, 'a leader that is only silent may still vote');
});

t.test(
  'the member with the longer log asks again soon when the other has seen the end of the leader later',
  async (t) => {
    const node = follower();
    const entries = [{ term: 1, index: 1, type: 'normal', data: new Uint8Array() }] as const;
    node.step(message({ type: 'append', from: 2, to: 1, term: 1, entries }));
    node.reportGone(2);
    tickUntilElection(node);
    node.step(message({ type: 'preVote', from: 3, to: 1, term: 2 }));
    for (let tick = 0; tick < 5; tick++) node.tick();
    t.equal(node.raft.outboxAfterSync.filter(({ type, to }) => type === 'preVote' && to === 3).length, 2);
  },
);

t.test(
  'among slow members it waits longer for a leader, votes as soon as ever, and goes on at once when the leader has ended',
  async (t) => {
    const node = follower();
    node.raft.electionStretch = 3;
    for (let tick = 0; tick < electionTicks; tick++) node.tick();
    node.step(message({ type: 'preVote', from: 3, to: 1, term: 2 }));
    t.match(node.raft.outboxAfterSync.at(-1), { type: 'preVoteResponse', to: 3, reject: false });
    t.ok(tickUntilElection(node) >= 2 * electionTicks);

    const another = follower();
    another.raft.electionStretch = 3;
    another.reportGone(2);
    t.ok(tickUntilElection(another) <= 5);
  },
);

function unexpected(): never {
  throw new Error('no snapshot or checksum is exchanged');
}

async function peer(test: Test, id: number, handler: Partial<PeerHandler>): Promise<PeerServer> {
  const server = await connectPeers({
    id,
    clusterId: 'c',
    listen: { host: '127.0.0.1', port: 0 },
    tls: undefined,
    logger: createLogger('test', 'fatal'),
    statusOf,
    handler: () => ({
      receive() {},
      receiveSnapshot: async () => {},
      unreachable() {},
      gone() {},
      snapshotSent() {},
      ...handler,
    }),
    takeSnapshot: unexpected,
    installSnapshot: unexpected,
    answer: () => 0,
    hashKv: unexpected,
  });
  test.teardown(() => server.stop());
  return server;
}

t.test('that the process of a peer has ended is seen without a word to it', async (t) => {
  const { promise: greeting, resolve: heard } = Promise.withResolvers<readonly Message[]>();
  const { promise: gone, resolve: ended } = Promise.withResolvers<number>();
  const here = await peer(t, 1, { receive: (messages) => heard(messages), gone: (id) => ended(id) });
  const there = await peer(t, 2, {});
  const urlOf = ({ address }: PeerServer) => [`http://${address.host}:${address.port}`];
  here.setPeers(new Map([[2, urlOf(there)]]));
  there.setPeers(new Map([[1, urlOf(here)]]));
  here.send([message({ type: 'heartbeat', from: 1, to: 2 })]);
  there.send([message({ type: 'heartbeatResponse', from: 2, to: 1 })]);
  t.match(await greeting, [{ from: 2 }]);
  await there.stop();
  t.equal(await gone, 2);
});

t.test('a removed voter may campaign once its leader is silent', async (t) => {
  const node = follower([2, 3]);
  node.raft.hupAsNonVoter();
  t.equal(node.raft.role, 'follower', 'not while it hears the leader');
  for (let tick = 0; tick < electionTicks; tick++) node.tick();
  node.raft.hupAsNonVoter();
  t.equal(node.raft.role, 'preCandidate');
});
