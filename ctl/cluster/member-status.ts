import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { atHost, type ConnectionFlags, connect } from '../client/connection.ts';

/** Milliseconds a server has to say how it is; one that is down must not hold up the others' answers. */
const answerTimeoutMs = 3000;

/** Asks each member for its own status. Returns the answers by member ID. */
export async function askMembers(
  flags: ConnectionFlags,
  reply: StatusResponse,
): Promise<ReadonlyMap<bigint, StatusResponse>> {
  const answers = await Promise.all(
    reply.members.map(async (member) => {
      if (member.id === reply.store?.memberId) return reply;
      const host = member.clientUrls[0] === undefined ? undefined : new URL(member.clientUrls[0]).hostname;
      if (host === undefined) return undefined;
      using client = connect(atHost(flags, host));
      // A failure is shown as a member that does not answer.
      return await client.status({ withoutWorkloads: true }, { timeoutMs: answerTimeoutMs }).catch(() => undefined);
    }),
  );
  return new Map(answers.flatMap((each) => (each?.store === undefined ? [] : [[each.store.memberId, each]])));
}

export const roleOf = (member: StatusResponse['members'][number]): string =>
  member.isLeader ? 'leader' : member.isLearner ? 'learner' : 'follower';
