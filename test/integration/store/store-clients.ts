// Clients that read and write a replicated store over etcd's API without pause, and remember what they saw: `address,...`.
import { createLogger } from '../../../daemon/lib/logger.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { ExternalStore } from '../../../daemon/store/external/external.ts';
import type { Compare, StoreStatus } from '../../../daemon/store/store.ts';
import type { Operation } from '../../rigs/simulation/linearizability.ts';

/** To whoever started this, a few times a second. */
export interface Progress {
  readonly type: 'progress';
  /** How many operations have been answered with success. */
  readonly answered: number;
  /** Which member leads, by the newest term that any of them knows. */
  readonly leader: number | undefined;
  /** The members that answer a linearizable read right now. */
  readonly healthy: readonly number[];
  /** The revision that the watch through each member has reached. */
  readonly watchedTo: readonly number[];
}

/** After `stop`: everything that was seen. */
export interface Report {
  readonly type: 'report';
  readonly operations: readonly Operation[];
  /** `revision key value` of every event, as a watch through each member has told it from the beginning to the end. */
  readonly watched: readonly (readonly string[])[];
  readonly revision: number;
}

const logger = createLogger('clients', 'silent');
const stores = (process.argv[2] ?? '').split(',').map((address) => {
  return new ExternalStore({ endpoints: [`${address}:2379`], timeout: 3000, logger });
});
/** Resolves when it is on its way for good. */
const tell = (message: Progress | Report) => new Promise((resolve) => process.send!(message, resolve));
const pause = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));
const registers = { key: Buffer.from('r'), rangeEnd: Buffer.from('s') } as const;

const untilDone = <T>(attempt: () => Promise<T>): Promise<T> => eventuallySucceeds('an answer', attempt, Infinity, 50);

const operations: Operation[] = [];
let running = true;
let answered = 0;
let value = 0;
/** The register in use. A history that is short, and has few operations whose end nobody knows, is soon checked. */
let register = 0;
let operationsOnRegister = 0;
let unknownOnRegister = 0;

function nextKey(): string {
  if (operationsOnRegister >= 80 || unknownOnRegister >= 6) {
    register++;
    operationsOnRegister = 0;
    unknownOnRegister = 0;
  }
  operationsOnRegister++;
  return `r${register}`;
}

async function perform(store: ExternalStore, operation: Operation): Promise<number | boolean | undefined> {
  const key = Buffer.from(operation.key);
  const put = { key, value: Buffer.from(String(operation.value)) };
  if (operation.kind === 'read') return Number((await store.range({ key })).kvs[0]?.value ?? 0);
  if (operation.kind === 'write') {
    await store.put(put);
    return undefined;
  }
  const target: Compare['target'] =
    operation.expected === 0 ? { version: 0 } : { value: Buffer.from(String(operation.expected)) };
  const { succeeded } = await store.txn({
    compare: [{ key, result: 'equal', target }],
    success: [{ put }],
    failure: [],
  });
  return succeeded;
}

async function client(store: ExternalStore): Promise<void> {
  let seen = 0;
  while (running) {
    const kind = (['read', 'write', 'read', 'swap'] as const)[Math.floor(Math.random() * 4)]!;
    const key = nextKey();
    const operation = { kind, key, invoked: performance.now(), value: ++value, expected: seen };
    try {
      const result = await perform(store, { ...operation, completed: undefined, result: undefined });
      operations.push({ ...operation, completed: performance.now(), result });
      if (kind === 'read') seen = Number(result);
      answered++;
    } catch {
      operations.push({ ...operation, completed: undefined, result: undefined });
      if (kind !== 'read') unknownOnRegister++;
      await pause(50);
    }
  }
}

const watched: string[][] = stores.map(() => []);
const watchedTo: number[] = stores.map(() => 0);
const watchers = await Promise.all(
  stores.map((store, index) =>
    untilDone(() =>
      store.watch(
        { ...registers, startRevision: 1 },
        {
          onEvents: (events, revision) => {
            watched[index]!.push(...events.map(({ kv }) => `${kv.modRevision} ${kv.key} ${kv.value}`));
            watchedTo[index] = revision;
          },
          onCancel: (reason) => watched[index]!.push(`cancelled: ${reason?.message}`),
        },
      ),
    ),
  ),
);

async function report(): Promise<void> {
  while (running) {
    const states: (StoreStatus | undefined)[] = await Promise.all(
      stores.map((store) => store.status().catch(() => undefined)),
    );
    const healthy = await Promise.all(
      stores.map((store) =>
        store.range({ key: Buffer.from('health') }).then(
          () => true,
          () => false,
        ),
      ),
    );
    const newest = states.reduce(
      (best, state) => ((state?.raftTerm ?? 0) > (best?.raftTerm ?? 0) ? state : best),
      undefined,
    );
    const leader = states.findIndex((state) => state !== undefined && state.memberId === newest?.leader);
    await tell({
      type: 'progress',
      answered,
      watchedTo,
      leader: leader < 0 ? undefined : leader,
      healthy: healthy.flatMap((well, index) => (well ? [index] : [])),
    });
    await pause(100);
  }
}

process.once('message', async () => {
  running = false;
  await Promise.all([...clients, reporting]);
  // What is there at the end must follow from what was answered, at every member.
  for (const store of stores) {
    for (let each = 0; each <= register; each++) {
      const operation = { kind: 'read', key: `r${each}`, invoked: performance.now(), value: 0, expected: 0 } as const;
      const result = await untilDone(() => perform(store, { ...operation, completed: undefined, result: undefined }));
      operations.push({ ...operation, completed: performance.now(), result });
    }
  }
  const { revision } = await untilDone(() => stores[0]!.put({ key: Buffer.from('r-last'), value: Buffer.from('') }));
  while (watchedTo.some((seen) => seen < revision)) await pause(20);
  for (const watcher of watchers) watcher.cancel();
  await Promise.all(stores.map((store) => store.stop()));
  await tell({ type: 'report', operations, watched, revision });
  process.disconnect();
});
// Two for each member, so that those whose member is cut off do not hold up the others.
const clients = [...stores, ...stores].map(client);
const reporting = report();
