import { Metadata } from '@grpc/grpc-js';
import type { Command } from 'commander';
import type { FailingCheck, StatusResponse, StoreStatus } from '../../proto/generated/balsa/control/v1/control.ts';
import { call, withServer } from '../call.ts';
import { formatAge, formatBytes, formatColumns } from '../columns.ts';
import { atHost, type ConnectionFlags, connect } from '../connection.ts';
import { exitCodes } from '../exit-codes.ts';
import { jsonOption, toJson } from '../output.ts';
import { roleOf } from './member.ts';

/** Milliseconds a server has to say how it is; one that is down must not hold up the others' answers. */
const patience = 3000;

/** What each member that answers says of itself, by the member's id. */
async function askMembers(flags: ConnectionFlags, reply: StatusResponse): Promise<ReadonlyMap<bigint, StatusResponse>> {
  const answers = await Promise.all(
    reply.members.map(async (member) => {
      if (member.id === reply.store?.memberId) return reply;
      const host = member.clientUrls[0] === undefined ? undefined : new URL(member.clientUrls[0]).hostname;
      if (host === undefined) return undefined;
      const client = connect(atHost(flags, host));
      try {
        const deadline = Date.now() + patience;
        return await call<StatusResponse>((done) => client.status({}, new Metadata(), { deadline }, done));
      } catch {
        return undefined; // Shown as a member that does not answer.
      } finally {
        client.close();
      }
    }),
  );
  return new Map(answers.flatMap((each) => (each?.store === undefined ? [] : [[each.store.memberId, each]])));
}

interface ServerCheck extends FailingCheck {
  readonly server: string;
}

/** The failing `/readyz` checks of every server that answers. */
function failingChecksOf(reply: StatusResponse, answers: ReadonlyMap<bigint, StatusResponse>): ServerCheck[] {
  return [...new Set([reply, ...answers.values()])].flatMap(({ store, failingChecks }) => {
    const server = reply.members.find(({ id }) => id === store?.memberId)?.name || '-';
    return failingChecks.map((check) => ({ server, ...check }));
  });
}

const noQuorumHint =
  'start the other servers; if a majority is lost for good, stop balsad on this one and run balsad --cluster-reset';

/** How many entries of the log a member has not applied, and the space it takes. */
const storeCells = (store: StoreStatus | undefined, newest: bigint): string[] =>
  store === undefined
    ? ['does not answer', '-']
    : [String(newest - store.raftAppliedIndex), formatBytes(Number(store.diskSize))];

function print(
  reply: StatusResponse,
  stores: ReadonlyMap<bigint, StoreStatus>,
  checks: readonly ServerCheck[],
  now: number,
): string {
  const newest = [...stores.values()].reduce((most, { raftIndex }) => (raftIndex > most ? raftIndex : most), 0n);
  const store = reply.store;
  const parts: string[] = [`Balsa ${reply.version}\n`];
  if (store !== undefined) {
    const health = store.errors.length > 0 ? `not healthy: ${store.errors.join('; ')}` : 'healthy';
    parts.push(
      `Store: ${health}; revision ${store.revision}, term ${store.raftTerm}, ${formatBytes(Number(store.diskSize))} on disk\n`,
    );
  }
  if (reply.members.length > 0) {
    parts.push(
      '\n',
      formatColumns(
        ['member', 'id', 'role', 'behind', 'disk', 'peer'],
        reply.members.map((member) => [
          member.name || '-',
          member.id.toString(16),
          roleOf(member),
          ...storeCells(stores.get(member.id), newest),
          member.peerUrls.join(','),
        ]),
      ),
    );
  }
  if (checks.length > 0) {
    const rows = checks.map(({ server, name, reason }) => [server, name, reason]);
    parts.push('\nAPI: not ready\n', formatColumns(['server', 'check', 'reason'], rows));
  }
  if (reply.apiError !== '') return `${parts.join('')}\nNodes and pods: unknown: ${reply.apiError}\n`;
  const nodeStatus = (node: StatusResponse['nodes'][number]): string =>
    `${node.ready ? 'Ready' : 'NotReady'}${node.unschedulable ? ',SchedulingDisabled' : ''}`;
  parts.push(
    '\n',
    formatColumns(
      ['node', 'status', 'address', 'age', 'version', 'why'],
      reply.nodes.map((node) => [
        node.name,
        nodeStatus(node),
        node.internalIp,
        formatAge(now / 1000 - Number(node.createdUnixSeconds)),
        node.version,
        node.reason,
      ]),
    ),
    `\nPods: ${reply.podsReady} of ${reply.podsTotal} ready\n`,
  );
  if (reply.unhealthyPods.length > 0)
    parts.push(
      '\n',
      formatColumns(
        ['namespace', 'pod', 'reason', 'message'],
        reply.unhealthyPods.map((pod) => [pod.namespace, pod.name, pod.reason, pod.message]),
      ),
    );
  if (reply.unhealthyPodsLeftOut > 0) parts.push(`... and ${reply.unhealthyPodsLeftOut} more\n`);
  return parts.join('');
}

/** `balsactl status`: exit code 0 when the store, the API, every node and every pod are well, else 1. */
export function addStatus(program: Command): void {
  program
    .command('status')
    .description('the cluster at a glance: store, members, failing API checks, nodes, pods that are not well')
    .addOption(jsonOption())
    .action((flags: { output?: string }) => {
      return withServer(program, async (client) => {
        const reply = await call<StatusResponse>((done) => client.status({}, done));
        const answers = await askMembers(program.opts<ConnectionFlags>(), reply);
        const stores = new Map([...answers].map(([id, { store }]) => [id, store!]));
        const failingChecks = failingChecksOf(reply, answers);
        process.stdout.write(
          flags.output === 'json'
            ? toJson({ ...reply, failingChecks, stores: [...stores.values()] })
            : print(reply, stores, failingChecks, Date.now()),
        );
        if (reply.store?.leaderId === 0n && reply.members.length > 1) process.stderr.write(`hint: ${noQuorumHint}\n`);
        const well =
          failingChecks.length === 0 &&
          reply.apiError === '' &&
          (reply.store?.errors.length ?? 0) === 0 &&
          reply.members.every(({ id }) => stores.has(id)) &&
          reply.nodes.every((node) => node.ready) &&
          reply.unhealthyPods.length === 0;
        process.exitCode = well ? exitCodes.ok : exitCodes.refused;
      });
    });
}
