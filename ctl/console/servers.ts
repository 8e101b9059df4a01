import { Metadata } from '@grpc/grpc-js';
import { type Judgement, judgeCluster } from '../../daemon/health/judge.ts';
import { isSilenced } from '../../daemon/health/silences.ts';
import type { ControlClient, StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { call } from '../client/call.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import { askMembers, roleOf } from '../cluster/member-status.ts';
import { formatBytes } from '../output/columns.ts';
import { failureText, isForbidden } from './failure.ts';
import type { Servers } from './protocol.ts';

const statusTimeoutMs = 8000;

function serversOf(reply: StatusResponse, answers: ReadonlyMap<bigint, StatusResponse>): Servers {
  const { store, version } = reply;
  const members = reply.members
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map((member) => {
      const isUp = answers.has(member.id);
      return {
        name: member.name || member.id.toString(16),
        role: store?.isExternal && !member.isLeader ? 'standby' : roleOf(member),
        health: isUp ? ('healthy' as const) : ('failing' as const),
        detail: isUp ? (member.clientUrls[0] ?? '').replace(/^\w+:\/\//, '') : 'does not answer',
      };
    });
  const { problems } = judgeCluster({ now: serverTime(), reply, answers }, undefined);
  const size = store?.diskSize ? ` · ${formatBytes(Number(store.diskSize))} on disk` : '';
  return {
    version,
    store:
      store && `${store.isExternal ? 'External etcd' : `Term ${store.raftTerm}`} · revision ${store.revision}${size}`,
    members,
    faults: problems
      .filter(({ level }) => level === 'down')
      .map(({ summary, cause, quoted }) => `${summary}: ${quoted?.log ?? quoted?.text ?? cause}`),
  };
}

/**
 * Asks for the members and their health. `stale` says why the API cannot be trusted to be current: a watch stays silent when its
 * server freezes or loses the quorum, and this call does not.
 */
export async function readServers(
  client: ControlClient,
  flags: ConnectionFlags,
): Promise<{ servers: Servers; stale?: string }> {
  try {
    const deadline = Date.now() + statusTimeoutMs;
    const reply = await call<StatusResponse>((done) =>
      client.status({ withoutWorkloads: true }, new Metadata(), { deadline }, done),
    );
    return { servers: serversOf(reply, await askMembers(flags, reply)), stale: reply.apiError || undefined };
  } catch (error) {
    const none = { members: [], faults: [] };
    if (!isForbidden(error))
      return { servers: { ...none, unavailable: failureText(error) }, stale: failureText(error) };
    return { servers: { ...none, unavailable: 'Seeing the servers takes the right to list all nodes and pods.' } };
  }
}

/** The console watches no Secrets and no webhooks, so it takes their expired certificates from the server's judgement. */
export async function readExpiredCertificates(client: ControlClient): Promise<string[]> {
  try {
    const { judgement, silences } = await call<StatusResponse>((done) => client.status({}, done));
    // compat(0.5.0): A server of an earlier release does not run the rules.
    const { problems = [] }: Partial<Judgement> = JSON.parse(judgement || '{}');
    return problems
      .filter((one) => one.kind === 'CertificateExpired' && one.level === 'down' && !isSilenced(one, silences))
      .map(({ summary, cause }) => `${summary}: ${cause}`);
  } catch {
    return []; // `readServers` makes the same call, and says why it fails.
  }
}
