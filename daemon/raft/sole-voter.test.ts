import t from 'tap';
import { type Message, message } from './message.ts';
import { Raft } from './raft.ts';
import { soleVoterDecides } from './sole-voter.ts';
import { MemoryStorage } from './storage.ts';

/** Leads term 2, with one entry. */
function leader(id: number, voters: number[]): Raft {
  const storage = new MemoryStorage();
  storage.setConfig({ voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false });
  const raft = new Raft({ id, storage, electionTicks: 10, heartbeatTicks: 1, random: () => 0 });
  raft.becomeFollower(1, 0);
  raft.becomeCandidate();
  raft.becomeLeader();
  return raft;
}

const hears = (voters: number[], fields: Partial<Message>) => () =>
  leader(1, voters).step(message({ type: 'heartbeat', from: 2, to: 1, ...fields }));

t.test('the only voter stops when others have gone on without it', async (t) => {
  const stops = new RegExp(soleVoterDecides);
  t.throws(hears([1], { term: 2 }), stops, 'another leader of its term');
  t.throws(hears([1], { term: 3 }), stops, 'a later leader');
  t.throws(hears([1], { term: 1, commit: 2 }), stops, 'an earlier leader that has committed more');
  t.doesNotThrow(hears([1], { term: 1, commit: 1 }), 'a former leader that has missed its removal');
  t.doesNotThrow(hears([1], { type: 'preVote', term: 9, index: 9, commit: 1 }), 'a removed member with a longer log');
  t.doesNotThrow(hears([1, 2, 3], { term: 3 }), 'one of several voters');

  const second = leader(2, [1, 2]);
  second.request(message({ type: 'propose', from: 2, to: 2, entries: [...second.log.slice(1, 2, 1024)] }));
  second.log.commitTo(2);
  second.becomeFollower(2, 0);
  second.hup('preVote');
  const request = second.outboxAfterSync.find(({ type }) => type === 'preVote');
  t.throws(hears([1], request), stops, 'the second of two members, which has no quorum');
});
