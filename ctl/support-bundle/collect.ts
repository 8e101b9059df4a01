// Gathers the parts of a bundle. Whatever fails becomes a line in the index.

import { isNodeReady } from '../../daemon/apimachinery/conditions.ts';
import type { Event, Node } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { KeyedSemaphore } from '../../daemon/lib/semaphore.ts';
import { reportOf, runBalsactl } from '../../daemon/node/support/report.ts';
import { type NodeReport, NodeReportRequest } from '../../proto/generated/balsa/control/v1/support.ts';
import { type ConnectionFlags, connect, kubeconfigOf } from '../client/connection.ts';
import { credentialsOf, knownTokens } from '../client/credentials/user-credentials.ts';
import type { FoundKubeconfig } from '../client/find-kubeconfig.ts';
import { exitCodeOf, exitCodes } from '../command-line/exit-codes.ts';
import { type ApiReader, addClusterSecrets, listAll, printNodeVersions, readEvents } from './cluster-objects.ts';
import { SecretValues } from './secret-values.ts';
import { askForReport, findServers, type Server } from './servers.ts';
import { type Directories, findLocalNode } from './this-machine.ts';

export interface Missing {
  readonly part: string;
  readonly reason: string;
}

export interface Collected {
  /** Like everything here, these files are not yet scrubbed of secrets. */
  readonly clusterFiles: Map<string, string>;
  readonly reports: NodeReport[];
  readonly missing: Missing[];
  events?: readonly Event[];
  secrets: SecretValues;
  /** Whether `secrets` has all of the cluster's. */
  knowsSecrets: boolean;
}

export interface CollectOptions extends Directories {
  /** For each node, and for each request to the API. */
  readonly timeoutSeconds: number;
}

const parallelNodes = 16;
const maxLogBytesOfAllNodes = 64 << 20;
/** Hundreds of nodes that hang must not take an hour: none is asked after this many timeouts. */
const maxTimeouts = 10;
const maxStatusTimeoutMs = 10_000;

async function attempt<T>(collected: Collected, part: string, read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    collected.missing.push({ part, reason: errorMessage(error) });
    return undefined;
  }
}

/** Each runs as a process of its own, which a timeout can end. */
async function runCommands(collected: Collected, { flags, status }: Server, timeoutMs: number): Promise<void> {
  const { kubeconfig, context, server } = flags;
  const given = Object.entries({ kubeconfig, context, server }).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name}=${value}`,
  );
  const run = (command: string, ...options: string[]): Promise<unknown> =>
    attempt(collected, `cluster/${command}.txt`, async () => {
      if (command === 'config' && status.store?.leaderId === 0n && !status.store.isExternal)
        throw new Error('the store has no leader');
      const env = await credentialsOf(kubeconfigOf(flags)).environmentForChild();
      collected.clusterFiles.set(`${command}.txt`, await runBalsactl([...given, command, ...options], timeoutMs, env));
    });
  // Causes quote pods' logs and specs, which a bundle must not have.
  await Promise.all([run('status', '--no-causes'), run('config')]);
}

/** Returns the nodes. */
async function readObjects(collected: Collected, api: ApiReader, members: readonly string[]): Promise<Node[]> {
  const [nodes = [], namespaces = [], recent] = await Promise.all([
    attempt(collected, 'the list of nodes, and the agents', () => Array.fromAsync(listAll(api, resources.nodes))),
    attempt(collected, 'the list of namespaces', () => Array.fromAsync(listAll(api, resources.namespaces))),
    attempt(collected, 'cluster/events.txt', () => readEvents(api)),
  ]);
  if (nodes.length > 0) collected.clusterFiles.set('versions.txt', printNodeVersions(nodes));
  const { events = [], total = 0 } = recent ?? {};
  collected.secrets = new SecretValues([
    ...members,
    ...[...nodes, ...namespaces].map(({ metadata }) => metadata.name ?? ''),
    ...nodes.flatMap(({ status }) => status?.addresses?.map(({ address }) => address) ?? []),
    ...events.map(({ involvedObject }) => involvedObject.name ?? ''),
  ]);
  await attempt(collected, 'cluster/events.txt, which may quote Secrets that cannot be read', async () => {
    await addClusterSecrets(api, collected.secrets);
    collected.knowsSecrets = true;
    if (recent !== undefined) collected.events = events;
    if (total > events.length)
      collected.missing.push({ part: 'the oldest events', reason: `only ${events.length} of ${total} are kept` });
  });
  return nodes;
}

/** Rejects if the caller is no administrator. */
async function askNodes(
  collected: Collected,
  servers: readonly Server[],
  names: readonly string[],
  { timeoutSeconds }: CollectOptions,
): Promise<void> {
  const maxLogBytes = Math.floor(maxLogBytesOfAllNodes / Math.max(1, names.length));
  const request = NodeReportRequest.create({ maxLogBytes, timeoutSeconds, withPodSecrets: !collected.knowsSecrets });
  const slots = new KeyedSemaphore(parallelNodes);
  const end = performance.now() + maxTimeouts * timeoutSeconds * 1000;
  let refusal: unknown;
  const ask = async (through: Server, node: string): Promise<void> => {
    if (refusal !== undefined) return;
    try {
      if (performance.now() > end) throw new Error(`it was not asked within ${maxTimeouts} times --timeout`);
      const report = await askForReport(through, { ...request, node });
      if (collected.reports.every((other) => other.node !== report.node)) collected.reports.push(report);
    } catch (error) {
      if (exitCodeOf(error) === exitCodes.forbidden) refusal = error;
      else
        collected.missing.push({
          part: `nodes/${node || (through.flags.server ?? 'server')}`,
          reason: errorMessage(error),
        });
    }
  };
  // While an external etcd is down, nobody knows the servers' names.
  if (names.length === 0) await Promise.all(servers.map((server) => ask(server, '')));
  await Promise.all(names.map((node) => slots.run('', undefined, () => ask(servers[0]!, node))));
  if (refusal !== undefined) throw refusal;
}

async function collectFromCluster(
  collected: Collected,
  flags: ConnectionFlags,
  options: CollectOptions,
): Promise<void> {
  const timeoutMs = options.timeoutSeconds * 1000;
  const servers = await findServers(flags, Math.min(timeoutMs, maxStatusTimeoutMs));
  const first = servers[0]!;
  const members = first.status.members.map(({ name }) => name).filter((name) => name !== '');
  const commands = runCommands(collected, first, timeoutMs);
  using client = connect(first.flags);
  let nodes: Node[] = [];
  try {
    if (first.status.apiError === '') nodes = await readObjects(collected, { client, timeoutMs }, members);
    else collected.missing.push({ part: 'cluster/events.txt, and the agents', reason: first.status.apiError });
    // Nodes that are down take the longest, and must not use up the time of the others.
    const inTurn = [...nodes.filter(isNodeReady), ...nodes].map(({ metadata }) => metadata.name ?? '');
    await askNodes(collected, servers, [...new Set([...members, ...inTurn])], options);
  } finally {
    await commands;
  }
}

async function collectFromThisMachine(
  collected: Collected,
  kubeconfig: FoundKubeconfig | undefined,
  options: CollectOptions,
): Promise<void> {
  const local = await findLocalNode(options, kubeconfig);
  if (local === undefined || collected.reports.some(({ node }) => node === local.config.nodeName)) return;
  const { timeoutSeconds } = options;
  const request = { maxLogBytes: maxLogBytesOfAllNodes, timeoutSeconds, withPodSecrets: !collected.knowsSecrets };
  const report = await reportOf(local, NodeReportRequest.create(request));
  if (local.optionsProblem !== undefined)
    report.missing.push({ name: "the service's options", text: local.optionsProblem });
  const asked = collected.missing.findIndex(({ part }) => part === `nodes/${report.node}`);
  const [failure] = asked < 0 ? [] : collected.missing.splice(asked, 1);
  report.missing.push({ name: 'components.txt', text: failure?.reason ?? 'balsad was not reached' });
  collected.reports.push(report);
}

/** Rejects, with the cluster's error, only if there is nothing at all to write. */
export async function collect(flags: ConnectionFlags, options: CollectOptions): Promise<Collected> {
  const collected: Collected = {
    clusterFiles: new Map(),
    reports: [],
    missing: [],
    secrets: new SecretValues(),
    knowsSecrets: false,
  };
  let kubeconfig: FoundKubeconfig | undefined;
  let failure: unknown;
  try {
    kubeconfig = kubeconfigOf(flags);
    await collectFromCluster(collected, flags, options);
  } catch (error) {
    failure = error;
    collected.missing.push({ part: 'the cluster and its other nodes', reason: errorMessage(error) });
  }
  const mayRead = process.getuid?.() === 0;
  if (mayRead || collected.missing.length > 0)
    await attempt(collected, `this machine's node${mayRead ? '' : ', which needs root'}`, () =>
      collectFromThisMachine(collected, kubeconfig, options),
    );
  if (failure !== undefined && collected.reports.length === 0) throw failure;
  for (const token of kubeconfig ? knownTokens(kubeconfig) : []) collected.secrets.add('token', token);
  return collected;
}
