import { lastWordsOf } from '../../daemon/health/cluster-components.ts';
import type { Component } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { askMembers } from './member-status.ts';

/** The components of each server, keyed by the server's name; undefined for one that does not answer. */
export type ServerComponents = ReadonlyMap<string, readonly Component[] | undefined>;

const statusTimeoutMs = 8000;

/** Without `flags`, only of the server that `client` reaches. */
export async function readServerComponents(client: ControlClient, flags?: ConnectionFlags): Promise<ServerComponents> {
  const reply = await client.status({ withoutWorkloads: true }, { timeoutMs: statusTimeoutMs });
  const answers = flags ? await askMembers(flags, reply) : new Map([[reply.store?.memberId, reply]]);
  const asked = reply.members.filter(({ id }) => flags !== undefined || answers.has(id));
  return new Map(asked.map((member) => [member.name, answers.get(member.id)?.components ?? lastWordsOf(member)]));
}
