import type { Command } from 'commander';
import { type ClusterComponents, clusterComponents, ofEveryServer } from '../../daemon/health/cluster-components.ts';
import { fails } from '../../daemon/health/finding.ts';
import type { ServerFacts } from '../../daemon/health/rule.ts';
import { readinessWord } from '../../daemon/health/rules/node-conditions.ts';
import { differingPlugins, lacksQuorum, noQuorumHint } from '../../daemon/health/rules/servers.ts';
import type { StatusResponse, StoreStatus } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { withServer } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import { roleOf } from '../cluster/member-status.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { missingVolumes, printMissingVolumes } from '../objects/missing-volumes.ts';
import { formatAge, formatBytes, formatColumns } from '../output/columns.ts';
import { outputOption, serialize } from '../output/output.ts';
import { oneLine } from '../output/terminal.ts';
import { askCluster, withDetails } from '../status/ask-cluster.ts';
import { causesText, findCauses, noCauses } from '../status/causes.ts';
import { failoverText, findFailover } from '../status/failover.ts';
import { findProblems, problemJson, problemsText, silenceJson, silencesText } from '../status/problems.ts';
import { openDecisions, printDecisions } from '../volumes/decisions.ts';
import { findReplicatedVolumes, replicationText } from '../volumes/replication.ts';

export const printDifferingPlugins = (differences: readonly string[]): string =>
  differences.length === 0
    ? ''
    : `\nPlugins differ between the servers:\n${differences.map((line) => `  ${oneLine(line)}\n`).join('')}`;

const maxNotCounted = 10;

const andMore = (leftOut: number): string => (leftOut > 0 ? `... and ${leftOut} more\n` : '');

/** A table without rows is left out, with its heading. */
const table = (heading: string, columns: string[], rows: string[][]): string =>
  rows.length === 0 ? '' : `\n${heading}${formatColumns(columns, rows)}`;

const storesOf = (answers: ServerFacts['answers']): StoreStatus[] => [...answers.values()].map(({ store }) => store!);

/** The heading of the store has the errors of the server that was asked. */
const otherStoreErrors = ({ reply, answers }: ServerFacts): string[][] =>
  ofEveryServer(reply, answers, ({ store }) => (store?.errors ?? []).map((error) => ({ error })))
    .filter(({ error }) => !reply.store?.errors.includes(error))
    .map(({ server, error }) => [server, error]);

const failingChecksOf = ({ reply, answers }: ServerFacts) =>
  ofEveryServer(reply, answers, ({ failingChecks }) => failingChecks);

/** A count, and a table of those that do not run, have been restarted or have something to say. */
function printComponents({ components, total, notReporting }: ClusterComponents): string {
  if (total === 0 && notReporting.length === 0) return '';
  const running = total - components.filter(({ state }) => state !== 'running').length;
  const silent = notReporting.map(({ node, reason }) => `Not counted: ${oneLine(node)}, which ${reason}\n`);
  const notCounted = silent.slice(0, maxNotCounted).join('') + andMore(silent.length - maxNotCounted);
  const rows = components
    .filter(({ state, restarts, message }) => state !== 'running' || restarts > 0 || message !== '')
    .map(({ server, name, state, restarts, message }) => [server, name, state, String(restarts), message]);
  const notable = rows.length === 0 ? '' : formatColumns(['node', 'component', 'state', 'restarts', 'message'], rows);
  return `\nComponents: ${running} of ${total} running\n${notable}${notCounted}`;
}

const healthOf = ({ errors }: StoreStatus): string =>
  errors.length > 0 ? `not healthy: ${errors.join('; ')}` : 'healthy';

const diskSizeOf = ({ diskSize }: StoreStatus): string => formatBytes(Number(diskSize));

/** Balsa's own store, and for each member how many entries of the log it has not applied. */
function printStore(store: StoreStatus, { reply, answers }: ServerFacts): string {
  const newest = Math.max(...storesOf(answers).map(({ raftIndex }) => Number(raftIndex)));
  const rows = reply.members.map((member) => {
    const own = answers.get(member.id)?.store;
    const cells = own ? [String(newest - Number(own.raftAppliedIndex)), diskSizeOf(own)] : ['does not answer', '-'];
    return [member.name || '-', member.id.toString(16), roleOf(member), ...cells, member.peerUrls.join(',')];
  });
  return [
    `Store: ${healthOf(store)}; revision ${store.revision}, term ${store.raftTerm}, ${diskSizeOf(store)} on disk\n`,
    table('', ['member', 'id', 'role', 'behind', 'disk', 'peer'], rows),
  ].join('');
}

/** An external etcd, and the servers that use it. */
function printExternal(store: StoreStatus, { reply, answers }: ServerFacts): string {
  const size = store.revision === 0n ? '' : `; revision ${store.revision}, ${diskSizeOf(store)} on disk`;
  const rows = reply.members.map((member) => [
    member.name,
    member.isLeader ? 'leader' : 'standby',
    answers.has(member.id) ? 'up' : 'does not answer',
    member.clientUrls.join(','),
  ]);
  return [
    `Store: external etcd, ${healthOf(store)}${size}\n`,
    'Its members, snapshots and defragmentation are managed with etcdctl.\n',
    table('', ['server', 'role', 'state', 'api'], rows),
  ].join('');
}

type NodeReply = StatusResponse['nodes'][number];

/** The column `why` says enough about the others. */
const inStatusColumn = /Pressure$|^NetworkUnavailable$|^ComponentsDegraded$/;

const nodeStatus = ({ problems, unschedulable }: NodeReply): string =>
  [
    readinessWord(problems),
    ...problems.map(({ type }) => type).filter((type) => inStatusColumn.test(type)),
    ...(unschedulable ? ['SchedulingDisabled'] : []),
  ].join();

function nodeWhy({ problems, settingOverrides }: NodeReply): string {
  const messages = problems.filter(({ type }) => type !== 'Cordoned').map(({ message }) => message);
  return [...messages, settingOverrides].filter(Boolean).join('; ');
}

function printNodes({ reply, now }: ServerFacts): string {
  const rows = reply.nodes.map((node) => [
    node.name,
    nodeStatus(node),
    node.internalIp,
    formatAge(now / 1000 - Number(node.createdUnixSeconds)),
    node.version,
    nodeWhy(node),
  ]);
  return `\n${formatColumns(['node', 'status', 'address', 'age', 'version', 'why'], rows)}`;
}

function printWorkloads(reply: StatusResponse): string {
  const { podsReady, podsTotal, podsReplaced, podsCompleted = 0 } = reply;
  const replaced = podsReplaced > 0 ? `; ${podsReplaced} more have ended and were replaced` : '';
  const pods = reply.unhealthyPods.map(({ namespace, name, reason, message }) => [namespace, name, reason, message]);
  const workloads = reply.unhealthyWorkloads.map(({ namespace, kind, name, message }) => [
    namespace,
    `${kind.toLowerCase()}/${name}`,
    message,
  ]);
  return [
    `\nPods: ${podsReady} of ${podsTotal - podsReplaced - podsCompleted} ready${replaced}\n`,
    table('', ['namespace', 'pod', 'reason', 'message'], pods),
    andMore(reply.unhealthyPodsLeftOut),
    table('Unhealthy workloads:\n', ['namespace', 'workload', 'message'], workloads),
    andMore(reply.unhealthyWorkloadsLeftOut),
  ].join('');
}

function printTables(facts: ServerFacts): string {
  const { reply, answers } = facts;
  const { version, store, apiError } = reply;
  const checks = failingChecksOf(facts).map(({ server, name, reason }) => [server, name, reason]);
  return [
    `Balsa ${version}\n`,
    store?.isExternal ? printExternal(store, facts) : store && printStore(store, facts),
    table('', ['server', 'store error'], otherStoreErrors(facts)),
    table('API: not ready\n', ['server', 'check', 'reason'], checks),
    printComponents(clusterComponents(reply, answers)),
    printDifferingPlugins(differingPlugins(reply, answers)),
    apiError ? `\nNodes and pods: unknown: ${apiError}\n` : printNodes(facts) + printWorkloads(reply),
  ].join('');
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
        const { reply, answers, silentNodes, missing, decisions, replicatedVolumes, failover } = await withDetails(
          () => askCluster(client, program.opts<ConnectionFlags>()),
          async ({ reply }) => ({
            missing: reply.apiError === '' ? await missingVolumes(client) : [],
            decisions: reply.apiError === '' ? await openDecisions(client) : [],
            replicatedVolumes: await findReplicatedVolumes(client, reply),
            failover: await findFailover(program, client, reply),
          }),
        );
        const components = clusterComponents(reply, answers);
        const causes = flags.causes ? await findCauses(client, reply) : noCauses;
        const facts = { now: serverTime(), reply, answers, silentNodes };
        const verdict = findProblems(facts);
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
                failingChecks: failingChecksOf(facts),
                components: components.components,
                componentsTotal: components.total,
                nodesNotReporting: components.notReporting,
                pluginDifferences: differingPlugins(reply, answers),
                missingVolumes: missing,
                volumeDecisions: decisions,
                replicatedVolumes,
                stores: storesOf(answers),
              })
            : printTables(facts) +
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
        process.exitCode = problems.some(fails) ? exitCodes.refused : exitCodes.ok;
      });
    });
}
