import type { Command } from 'commander';
import {
  type ClusterComponents,
  clusterComponents,
  type OfServer,
  ofEveryServer,
} from '../../daemon/health/cluster-components.ts';
import { readinessWord } from '../../daemon/health/rules/node-conditions.ts';
import { differingPlugins, lacksQuorum, noQuorumHint } from '../../daemon/health/rules/servers.ts';
import type { FailingCheck, StatusResponse, StoreStatus } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/call.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import { roleOf } from '../cluster/member-status.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { missingVolumes, printMissingVolumes } from '../objects/missing-volumes.ts';
import { formatAge, formatBytes, formatColumns } from '../output/columns.ts';
import { outputOption, serialize } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';
import { askCluster, withDetails } from '../status/ask-cluster.ts';
import { causesText, findCauses, noCauses } from '../status/causes.ts';
import { failoverText, findFailover } from '../status/failover.ts';
import { findProblems, problemJson, problemsText, silenceJson, silencesText } from '../status/problems.ts';
import { openDecisions, printDecisions } from '../volumes/decisions.ts';
import { findReplicatedVolumes, replicationText } from '../volumes/replication.ts';

export const printDifferingPlugins = (differences: readonly string[]): string =>
  differences.length === 0
    ? ''
    : `\nPlugins differ between the servers:\n${differences.map((line) => `  ${escapeControls(line)}\n`).join('')}`;

const maxNotCounted = 10;

/** A count, and a table of those that do not run, have been restarted or have something to say. */
function printComponents({ components, total, notReporting }: ClusterComponents): string {
  if (total === 0 && notReporting.length === 0) return '';
  const running = total - components.filter(({ state }) => state !== 'running').length;
  const silent = notReporting.map(({ node, reason }) => `Not counted: ${escapeControls(node)}, which ${reason}\n`);
  const more = silent.length > maxNotCounted ? `... and ${silent.length - maxNotCounted} more\n` : '';
  const rows = components
    .filter(({ state, restarts, message }) => state !== 'running' || restarts > 0 || message !== '')
    .map(({ server, name, state, restarts, message }) => [server, name, state, String(restarts), message]);
  const table = rows.length === 0 ? '' : formatColumns(['node', 'component', 'state', 'restarts', 'message'], rows);
  return `\nComponents: ${running} of ${total} running\n${table}${silent.slice(0, maxNotCounted).join('')}${more}`;
}

/** How many entries of the log a member has not applied, and the space it takes. */
const storeCells = (store: StoreStatus | undefined, newest: bigint): string[] =>
  store === undefined
    ? ['does not answer', '-']
    : [String(newest - store.raftAppliedIndex), formatBytes(Number(store.diskSize))];

/** An external etcd, and the servers that use it. */
function printExternal(reply: StatusResponse, store: StoreStatus, stores: ReadonlyMap<bigint, StoreStatus>): string {
  const health = store.errors.length > 0 ? `not healthy: ${store.errors.join('; ')}` : 'healthy';
  const size =
    store.revision === 0n ? '' : `; revision ${store.revision}, ${formatBytes(Number(store.diskSize))} on disk`;
  const rows = reply.members.map((member) => [
    member.name,
    member.isLeader ? 'leader' : 'standby',
    stores.has(member.id) ? 'up' : 'does not answer',
    member.clientUrls.join(','),
  ]);
  return [
    `Store: external etcd, ${health}${size}\n`,
    'Its members, snapshots and defragmentation are managed with etcdctl.\n',
    rows.length === 0 ? '' : `\n${formatColumns(['server', 'role', 'state', 'api'], rows)}`,
  ].join('');
}

type NodeReply = StatusResponse['nodes'][number];

/** The column `why` says enough about the others. */
const inStatusColumn = /Pressure$|^NetworkUnavailable$|^ComponentsDegraded$/;

const nodeStatus = ({ ready, problems, unschedulable }: NodeReply): string =>
  [
    ready || problems.length > 0 ? readinessWord(problems) : 'NotReady',
    ...problems.map(({ type }) => type).filter((type) => inStatusColumn.test(type)),
    ...(unschedulable ? ['SchedulingDisabled'] : []),
  ].join();

/** compat(0.2.0): A server of an earlier release sends only `reason`. */
function nodeWhy({ reason, problems, settingOverrides }: NodeReply): string {
  const messages = problems.filter(({ type }) => type !== 'Cordoned').map(({ message }) => message);
  return [...(problems.length > 0 ? messages : [reason]), settingOverrides].filter(Boolean).join('; ');
}

function printWorkloads({ unhealthyWorkloads, unhealthyWorkloadsLeftOut: leftOut }: StatusResponse): string {
  const rows = unhealthyWorkloads.map(({ namespace, kind, name, message }) => [
    namespace,
    `${kind.toLowerCase()}/${name}`,
    message,
  ]);
  if (rows.length === 0) return '';
  const more = leftOut > 0 ? `... and ${leftOut} more\n` : '';
  return `\nUnhealthy workloads:\n${formatColumns(['namespace', 'workload', 'message'], rows)}${more}`;
}

function print(
  reply: StatusResponse,
  stores: ReadonlyMap<bigint, StoreStatus>,
  checks: readonly OfServer<FailingCheck>[],
  components: ClusterComponents,
  differences: readonly string[],
  now: number,
): string {
  const newest = [...stores.values()].reduce((most, { raftIndex }) => (raftIndex > most ? raftIndex : most), 0n);
  const store = reply.store;
  const parts: string[] = [`Balsa ${reply.version}\n`];
  if (store?.isExternal === true) parts.push(printExternal(reply, store, stores));
  else if (store !== undefined) {
    const health = store.errors.length > 0 ? `not healthy: ${store.errors.join('; ')}` : 'healthy';
    parts.push(
      `Store: ${health}; revision ${store.revision}, term ${store.raftTerm}, ${formatBytes(Number(store.diskSize))} on disk\n`,
    );
  }
  if (reply.members.length > 0 && store?.isExternal !== true) {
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
  parts.push(printComponents(components), printDifferingPlugins(differences));
  if (reply.apiError !== '') return `${parts.join('')}\nNodes and pods: unknown: ${reply.apiError}\n`;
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
        nodeWhy(node),
      ]),
    ),
    `\nPods: ${reply.podsReady} of ${reply.podsTotal - reply.podsReplaced - (reply.podsCompleted ?? 0)} ready${reply.podsReplaced > 0 ? `; ${reply.podsReplaced} more have ended and were replaced` : ''}\n`,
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
  return parts.join('') + printWorkloads(reply);
}

/** `balsactl status`: exit code 0 when the store, the API, every node, component, pod and workload are well, else 1. */
export function addStatus(program: Command): void {
  program
    .command('status')
    .description('the cluster at a glance: store, members, failing API checks, components, nodes, unhealthy pods')
    .addOption(outputOption())
    .option('--no-causes', "leave out the causes, which can quote pods' logs")
    .action((flags: { output?: string; causes: boolean }) => {
      return withServer(program, async (client) => {
        const { reply, answers, missing, decisions, replicatedVolumes, failover } = await withDetails(
          () => askCluster(client, program.opts<ConnectionFlags>()),
          async ({ reply }) => ({
            missing: reply.apiError === '' ? await missingVolumes(client) : [],
            decisions: reply.apiError === '' ? await openDecisions(client) : [],
            replicatedVolumes: await findReplicatedVolumes(client, reply),
            failover: await findFailover(program, client, reply),
          }),
        );
        const stores = new Map([...answers].map(([id, { store }]) => [id, store!]));
        const failingChecks = ofEveryServer(reply, answers, (answer) => answer.failingChecks);
        const components = clusterComponents(reply, answers);
        const differences = differingPlugins(reply, answers);
        const causes = flags.causes ? await findCauses(client, reply) : noCauses;
        const verdict = await findProblems(client, { now: serverTime(), reply, answers });
        const { problems } = verdict;
        process.stdout.write(
          flags.output
            ? serialize(flags, {
                ...reply,
                judgement: undefined,
                problems: problems.map(problemJson),
                silenced: verdict.silenced.map(problemJson),
                silences: reply.silences.map(silenceJson),
                causes: causes.causes,
                notExplained: causes.notExplained,
                failover,
                failingChecks,
                components: components.components,
                componentsTotal: components.total,
                nodesNotReporting: components.notReporting,
                pluginDifferences: differences,
                missingVolumes: missing,
                volumeDecisions: decisions,
                replicatedVolumes,
                stores: [...stores.values()],
              })
            : print(reply, stores, failingChecks, components, differences, serverTime()) +
                failoverText(failover) +
                printMissingVolumes(missing) +
                printDecisions(decisions) +
                replicationText(replicatedVolumes, reply) +
                causesText(causes) +
                silencesText(reply.silences, verdict) +
                problemsText(problems),
        );
        if (lacksQuorum(reply))
          process.stderr.write(
            `Without a quorum, pods keep running, but none moves to another node.\nhint: ${noQuorumHint}\n`,
          );
        process.exitCode = problems.some(({ level }) => level === 'down') ? exitCodes.refused : exitCodes.ok;
      });
    });
}
