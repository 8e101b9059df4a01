// One fault, which all three applications face at once. Each round has new applications, so no damage carries over.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { deployments, events, pods, services } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { errorMessage } from '../../../../daemon/lib/errors.ts';
import { eventually, eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { log } from '../../program.ts';
import { isServing, scheduleOnlyTo } from '../application.ts';
import { type Cluster, waitUntil } from '../cluster.ts';
import { Client } from './client.ts';
import { findLostWrites, findTwoWriters, longestGapMs, type Outcome } from './judge.ts';
import { type Application, objectsOf, type Storage } from './manifests.ts';
import type { Fault, Round } from './plan.ts';

export interface Setting extends Storage {
  readonly cluster: Cluster;
  readonly api: ApiClient;
  /** For a recovery. */
  readonly patienceMs: number;
  readonly out: string;
}

interface Watched extends Application {
  readonly clients: readonly Client[];
}

interface Times {
  readonly faultAt: number;
  readonly mendedAt: number;
  readonly endAt: number;
}

const namespace = 'default';

/** A cluster may still act on an outage that is over. */
const aftermathMs = 12_000;

/** Two periods of a readiness probe, and a slow start on a busy machine. */
const toleranceMs = 15_000;

const listPods = async (api: ApiClient): Promise<readonly Pod[]> =>
  (await waitUntil('the pods are listed', () => api.list(pods, { namespace }))).items;

const podsOf = (all: readonly Pod[], { name }: Application): Pod[] =>
  all.filter(({ metadata }) => metadata.labels?.['app'] === name);

function hasOneReadyPod(all: readonly Pod[], application: Application): boolean {
  const own = podsOf(all, application);
  return own.length === 1 && own.every(isServing);
}

/** A Service has clients at each node. The clients of a host port try one node after the other. */
function clientsOf({ program, port }: Application, { nodes }: Cluster): Client[] {
  const ways =
    program.exposedBy === 'node port'
      ? nodes.map((node) => ({ name: `through ${node.name}`, entries: [node] }))
      : [{ name: 'to the host port', entries: nodes }];
  return ways.flatMap(({ name, entries }) => {
    const hosts = entries.map((node) => node.namespace.address);
    return [true, false].map((keepsConnection) => new Client(name, program, hosts, port, keepsConnection));
  });
}

async function deploy(scope: Scope, setting: Setting, round: Round): Promise<Watched[]> {
  const { api, cluster } = setting;
  const { home } = round.fault;
  const applications = round.deployments.map(({ program, strategy }, index) => {
    const port = program.exposedBy === 'node port' ? 30_000 + 10 * round.number + index : program.port;
    return { name: `${program.name}-${round.number}`, program, strategy, port, home };
  });

  await scheduleOnlyTo(api, cluster, home);
  await cluster.nodes[0]!.apply(...applications.flatMap((application) => objectsOf(application, setting)));
  await waitUntil('each application has a Ready pod', async () => {
    const all = await listPods(api);
    return applications.every((application) => hasOneReadyPod(all, application));
  });
  if (!round.fault.closesOtherNodes) await scheduleOnlyTo(api, cluster, undefined);

  const watched = applications.map((application) => ({ ...application, clients: clientsOf(application, cluster) }));
  for (const client of watched.flatMap(({ clients }) => clients)) {
    void client.run();
    scope.teardown(() => client.stop());
  }
  for (const { name, clients } of watched)
    for (const client of clients)
      await waitUntil(`${name} takes a write ${client.name}`, () => {
        if (client.writes.length === 0) throw new Error(client.failures.at(-1)?.message);
        return true;
      });
  return watched;
}

/** Lists the pods each second. The returned function stops that, and returns the last state of each pod that was seen. */
function recordPods(api: ApiClient): () => Promise<Pod[]> {
  const seen = new Map<string | undefined, Pod>();
  let isOver = false;
  const recording = (async () => {
    while (!isOver) {
      for (const pod of await listPods(api)) seen.set(pod.metadata.uid, pod);
      await delay(1000);
    }
  })();
  return async () => {
    isOver = true;
    await recording;
    return [...seen.values()];
  };
}

/** Returns the applications that have not recovered in time. */
async function awaitRecovery(
  { api, patienceMs }: Setting,
  applications: readonly Watched[],
  { outageMs = 0 }: Fault,
  mendedAt: number,
): Promise<Watched[]> {
  await delay(outageMs > 0 ? aftermathMs : 0);
  // TCP doubles its pause after each retransmission, so a kept connection can stall for as long again as the outage.
  const hangsAt = mendedAt + 1.2 * outageMs + 20_000;
  // An application has recovered when each client has written since it came down to one Ready pod.
  const unsettledAt = new Map(applications.map((application) => [application, Date.now()]));
  for (;;) {
    const all = await listPods(api);
    for (const application of applications)
      if (!hasOneReadyPod(all, application)) unsettledAt.set(application, Date.now());

    const isServed = (client: Client, since: number) =>
      client.hasWrittenSince(since) || (client.keepsConnection && Date.now() > hangsAt);
    const waiting = applications.filter(
      (one) => !one.clients.every((client) => isServed(client, unsettledAt.get(one)!)),
    );
    if (waiting.length === 0 || Date.now() > hangsAt + patienceMs) return waiting;
    await delay(1000);
  }
}

async function findHarms({ name, program, clients }: Watched, { nas }: Setting, fault: Fault) {
  const writes = [...clients.flatMap((client) => client.writes), ...(program.ownWrites?.(join(nas.path, name)) ?? [])];
  const reader = clients.find((client) => !client.keepsConnection)!;
  // Whoever removes a pod gives up what it has in memory.
  const isGivenUp = program.storage === 'memory' && fault.outageMs === undefined;
  const expected = isGivenUp ? writes.filter(({ writer }) => writer === reader.writes.at(-1)!.writer) : writes;
  const losses = await eventuallySucceeds('the data is read', () => reader.storedIds(), 10_000).then(
    (storedIds) => findLostWrites(expected, storedIds),
    (error) => [`its data cannot be read: ${errorMessage(error).split('\n').at(-1)}`],
  );
  return { writes: writes.length, harms: [...findTwoWriters(writes), ...losses] };
}

function measure({ program, clients }: Watched, ownPods: readonly Pod[], fault: Fault, times: Times) {
  const isBroken = (client: Client) =>
    client.failures.some(({ at }) => at > times.faultAt) || !client.hasWrittenSince(times.mendedAt);
  const outages = clients
    .filter((client) => !client.keepsConnection)
    .map(({ name, writes }) => [name, longestGapMs(writes, times.faultAt, times.endAt)] as const);
  return {
    newPods: ownPods.length - 1,
    restarts: ownPods.reduce((sum, pod) => sum + (pod.status?.containerStatuses?.[0]?.restartCount ?? 0), 0),
    brokenConnections: clients.filter((client) => client.keepsConnection && isBroken(client)).map(({ name }) => name),
    outageMs: Object.fromEntries(outages),
    // The connection to the NAS may or may not miss the end of the outage by one retransmission.
    toleranceMs: toleranceMs + (program.storage === 'NFS claim' ? (fault.outageMs ?? 0) : 0),
  };
}

/** Writes what the clients and the cluster said, in the order of time. */
async function writeTimeline({ api, out }: Setting, round: Round, applications: readonly Watched[], times: Times) {
  const lines = Object.entries(times).map(([name, at]) => ({ at, text: name }));
  for (const { name, clients } of applications)
    for (const client of clients) {
      const who = `${name}, ${client.keepsConnection ? 'kept' : 'new'} connection ${client.name}`;
      for (const { at, message } of client.failures) lines.push({ at, text: `${who}: ${message}` });
      for (const { acknowledgedAt: at, id, writer } of client.writes)
        lines.push({ at, text: `${who}: ${writer} wrote ${id}` });
    }
  for (const { metadata, involvedObject, reason, message } of (await api.list(events)).items) {
    const at = Date.parse(metadata.creationTimestamp!);
    if (at > times.faultAt - 1000) lines.push({ at, text: `event ${reason} of ${involvedObject.name}: ${message}` });
  }

  const sorted = lines.sort((a, b) => a.at - b.at).map(({ at, text }) => `${new Date(at).toISOString()} ${text}\n`);
  writeFileSync(join(out, `round-${round.number}.log`), sorted.join(''));
}

/** The claims stay until the cluster goes. */
async function remove(api: ApiClient, applications: readonly Application[]): Promise<void> {
  for (const { name } of applications) {
    await api.delete(services, { namespace, name });
    await api.delete(deployments, { namespace, name }, { propagationPolicy: 'Background' });
  }
  await eventually('the pods are gone', async () => (await listPods(api)).length === 0, 120_000);
}

export async function runRound(scope: Scope, setting: Setting, round: Round): Promise<Outcome[]> {
  const { api } = setting;
  const { fault } = round;
  const title = `round ${round.number}, on ${fault.home.name}, ${fault.name}`;
  const applications = await deploy(scope, setting, round);
  await delay(round.leadInMs);

  log(title);
  const victims = await listPods(api);
  const stopRecording = recordPods(api);
  const faultAt = Date.now();
  await fault.cause(api, victims);
  const mendedAt = Date.now();
  const unrecovered = await awaitRecovery(setting, applications, fault, mendedAt);
  const times = { faultAt, mendedAt, endAt: Date.now() };
  for (const client of applications.flatMap(({ clients }) => clients)) client.stop();
  const seenPods = await stopRecording();
  await writeTimeline(setting, round, applications, times);

  const outcomes: Outcome[] = [];
  for (const application of applications) {
    const { writes, harms } = await findHarms(application, setting, fault);
    if (unrecovered.includes(application)) harms.push('it has not recovered');
    outcomes.push({
      title: `${title}: ${application.program.name} (${application.strategy})`,
      writes,
      harms,
      ...measure(application, podsOf(seenPods, application), fault, times),
    });
  }
  await remove(api, applications);
  return outcomes;
}
