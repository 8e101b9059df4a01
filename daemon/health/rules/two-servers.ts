// Two servers tolerate no failure: the store needs both, so the cluster is twice as likely to stop as with one.
import type { Member } from '../../../proto/generated/balsa/control/v1/control.ts';
import type { ServerFacts, ServerRule } from '../rule.ts';

const joinMs = 15 * 60_000;

/** A server joins as a learner, and registers its Node afterwards. An older learner was demoted, or is stuck. */
function isJoining({ name, isLearner }: Member, { reply, now }: ServerFacts): boolean {
  const node = reply.nodes.find((one) => one.name === name);
  return isLearner && (node === undefined || now - Number(node.createdUnixSeconds) * 1000 < joinMs);
}

export const twoServers: ServerRule = {
  name: 'two-servers',
  judge(facts) {
    const { store, members } = facts.reply;
    const voters = members.filter(({ isLearner }) => !isLearner);
    if (store?.isExternal || voters.length !== 2 || members.some((member) => isJoining(member, facts))) return [];
    return [
      {
        id: 'two-servers',
        kind: 'TwoServers',
        object: { kind: 'Cluster', name: 'servers' },
        level: 'will-break',
        summary: 'The cluster has two servers, which tolerate no failure',
        cause: 'the store needs both, so nothing can be changed and no pod moves while either is down',
        next:
          members.length > 2
            ? { advice: 'promote the server that has no vote', command: ['balsactl', 'member', 'list'] }
            : { advice: 'join a third server', command: ['balsactl', 'token', 'create', '--role', 'server'] },
      },
    ];
  },
};
