// One chore on one cluster: does it, waits for the recovery, and looks at what the clients have recorded.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { findTwoWriters, gapsMs, lostWrites } from '../../harness/applications/writes.ts';
import type { Chore } from './chore.ts';
import { excusesLoss, type Outcome, type Rollback } from './judge.ts';
import type { Stack, Watched } from './stack.ts';

export interface Trial {
  readonly began: number;
  readonly outcomes: readonly Outcome[];
  /** Two writers and lost writes. */
  readonly harms: readonly string[];
}

async function findHarms(stack: Stack, watched: Watched, began: number, rollback?: Rollback): Promise<string[]> {
  const { application, client, missing } = watched;
  const writes = stack.writesOf(watched);
  const twoWriters = findTwoWriters(writes.filter(({ acknowledgedAt }) => acknowledgedAt > began - 10_000));
  const stored = await eventuallySucceeds('the data is read', () => client.storedIds(), 30_000).catch(errorMessage);
  if (typeof stored === 'string') return [...twoWriters, stored];

  const lost = lostWrites(stored === undefined ? [] : writes, stored ?? []).filter(({ id }) => !missing.has(id));
  for (const { id } of lost) missing.add(id);
  const unexcused = lost.filter(
    (write) =>
      !(rollback && excusesLoss(rollback, stack.partsOf(application), write)) &&
      !(application.storage === 'memory' && write.writer !== client.writes.at(-1)!.writer),
  );
  if (unexcused.length === 0) return twoWriters;

  const first = new Date(unexcused[0]!.acknowledgedAt).toISOString();
  return [...twoWriters, `lost ${unexcused.length} acknowledged writes, the first of ${first}`];
}

function measure({ application, client, keeper }: Watched, began: number, pauseMs: number) {
  // A client's own pause, with a slow answer, is no outage.
  const outages = gapsMs(client.writes, began, Date.now()).filter((gap) => gap > pauseMs + 2000);
  const before = client.writes.findLast(({ acknowledgedAt }) => acknowledgedAt <= began);
  return {
    application: application.name,
    isOnNas: application.storage === 'NFS claim',
    longestOutageMs: Math.max(0, ...outages),
    downtimeMs: outages.reduce((sum, gap) => sum + gap, 0),
    hasNewWriter: before?.writer !== client.writes.at(-1)?.writer,
    hasLostConnection: keeper?.failures.some(({ at }) => at > began) ?? false,
  };
}

/** Writes the clients' failures and the cluster's events, in the order of time. */
export async function writeTimeline({ site, watched }: Stack, name: string, began: number): Promise<void> {
  const lines = watched.flatMap(({ application, client, keeper }) =>
    Object.entries({ new: client, kept: keeper }).flatMap(([kind, one]) =>
      (one?.failures ?? []).map(
        ({ at, message }) => `${new Date(at).toISOString()} ${application.name}, ${kind} connection: ${message}`,
      ),
    ),
  );
  const columns = 'T:.metadata.creationTimestamp,O:.involvedObject.name,R:.reason,M:.message';
  const events = await site.kubectl(`get events -A --no-headers -o custom-columns=${columns}`).catch(errorMessage);
  const since = new Date(began - 1000).toISOString();
  const all = [...lines, ...events.replace(/ +/g, ' ').split('\n')].filter((line) => line >= since);
  writeFileSync(join(site.options.logs, `${name}.log`), `${all.sort().join('\n')}\n`);
}

/** Throws if the chore fails, or if the cluster does not recover. */
export async function runTrial(stack: Stack, chore: Chore, run: () => Promise<Rollback | undefined>): Promise<Trial> {
  const { site, watched } = stack;
  const host = chore.hostIndex === undefined ? undefined : site.hosts[chore.hostIndex];
  const pods = host === undefined ? [] : await stack.pods();
  const onHost = pods.filter(({ spec }) => spec?.nodeName === host?.name).map(({ metadata }) => metadata.namespace);

  site.note(`# ${chore.title}`);
  const began = Date.now();
  const rollback = await run();
  await stack.settle();

  const outcomes: Outcome[] = [];
  const harms: string[] = [];
  for (const one of watched) {
    const parts = stack.partsOf(one.application);
    const wasExposed = host === undefined || parts.some((name) => onHost.includes(name));
    outcomes.push({ ...measure(one, began, stack.pauseMs), parts, wasExposed });
  }
  for (const one of watched)
    for (const harm of await findHarms(stack, one, began, rollback)) harms.push(`${one.application.name}: ${harm}`);
  return { began, outcomes, harms };
}

/** Gives each kept connection that hangs a new start, so that the next chore finds it working. */
export async function renewConnections({ watched, pauseMs }: Stack): Promise<void> {
  const since = Date.now();
  const keepers = watched.flatMap(({ keeper }) => keeper ?? []);
  const check = () => {
    const stalled = keepers.filter((keeper) => !keeper.hasWrittenSince(since - 2 * pauseMs));
    for (const keeper of keepers) if (!keeper.hasWrittenSince(Date.now() - 10_000)) keeper.reconnect();
    if (stalled.length > 0) throw new Error(stalled[0]!.failures.at(-1)?.message);
  };
  await eventuallySucceeds('the kept connections work', check, 120_000, 2000);
}
