import type { Raft } from './raft.ts';

export function broadcastHeartbeat(raft: Raft): void {
  // Every heartbeat names the latest read round, so a lost confirmation is asked for again. Followers echo the context.
  const context = raft.readIndex.isEmpty ? '' : String(raft.readIndex.round);
  for (const [id, progress] of raft.tracker.members()) {
    if (id === raft.id) continue;
    // A follower commits only what it is known to hold.
    raft.send({ type: 'heartbeat', to: id, commit: Math.min(progress.match, raft.log.committed), context });
  }
}
