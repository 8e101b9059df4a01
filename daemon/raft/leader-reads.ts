import { broadcastHeartbeat } from './heartbeat.ts';
import type { Message } from './message.ts';
import type { Raft } from './raft.ts';

/** Whether this leader knows how far the log was committed when it was elected. */
export function hasCommittedInTerm(raft: Raft): boolean {
  return raft.log.term(raft.log.committed) === raft.term;
}

export function handleReadIndex(raft: Raft, received: Message): void {
  if (!hasCommittedInTerm(raft)) raft.earlyReads.push(received);
  else answerRead(raft, received);
}

/** Answers a read, or begins the round that will: `committed` now is an index the reader must not read behind. */
export function answerRead(raft: Raft, received: Message): void {
  if (raft.tracker.isSingleton() && raft.tracker.membership.incoming.has(raft.id)) {
    respond(raft, received, raft.log.committed);
    return;
  }
  raft.readIndex.add(raft.log.committed, received);
  raft.readIndex.acknowledge(raft.id, raft.readIndex.round);
  broadcastHeartbeat(raft);
}

/** A follower has confirmed this leader for the round named in its heartbeat. */
export function confirmRead(raft: Raft, received: Message): void {
  if (received.context === '') return;
  raft.readIndex.acknowledge(received.from, Number(received.context));
  const confirmed = raft.readIndex.takeConfirmed((members) => raft.tracker.isQuorum(members));
  for (const { request, index } of confirmed) respond(raft, request, index);
}

function respond(raft: Raft, request: Message, index: number): void {
  const { context, from } = request;
  if (from === 0 || from === raft.id) raft.readStates.push({ index, context });
  else raft.send({ type: 'readIndexResponse', to: from, index, context });
}
