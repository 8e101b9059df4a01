import t from 'tap';
import { type Message, message } from './message.ts';
import { RaftNode } from './raft-node.ts';
import { MemoryStorage } from './storage.ts';

/** Member 1 of three, which leads and has committed in its term. `step` returns the messages that one message causes. */
function leader(): (fields: Partial<Message> & Pick<Message, 'type' | 'from'>) => Message[] {
  const storage = new MemoryStorage();
  storage.setConfig({ voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false });
  const { raft } = new RaftNode({ id: 1, storage, electionTicks: 10, heartbeatTicks: 1, random: () => 0 });
  raft.becomeCandidate();
  raft.becomeLeader();
  raft.log.commitTo(1);
  return (fields) => {
    raft.step(message({ to: 1, term: 1, ...fields }));
    return raft.outbox.splice(0);
  };
}

const answered = (messages: readonly Message[]) =>
  messages.filter(({ type }) => type === 'readIndexResponse').map(({ context }) => context);

t.test('a late answer to an earlier round confirms no read, even one with the same context', async (t) => {
  const step = leader();
  const [first] = step({ type: 'readIndex', from: 2, context: 'read' });
  t.strictSame(answered(step({ type: 'heartbeatResponse', from: 2, context: first.context })), ['read']);
  const [second] = step({ type: 'readIndex', from: 2, context: 'read' });
  t.strictSame(answered(step({ type: 'heartbeatResponse', from: 3, context: first.context })), []);
  t.strictSame(answered(step({ type: 'heartbeatResponse', from: 3, context: second.context })), ['read']);
});

t.test('the answer to a round confirms the reads up to it', async (t) => {
  const step = leader();
  const [, [second]] = ['a', 'b', 'c'].map((context) => step({ type: 'readIndex', from: 2, context }));
  t.strictSame(answered(step({ type: 'heartbeatResponse', from: 3, context: second.context })), ['a', 'b']);
});
