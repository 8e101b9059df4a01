import { fork } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { constants, monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';
import { startTestingServer, type TestingServer } from '../../../daemon/api/testing/server.ts';
import { configmaps, namespaces } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { EmbeddedStore } from '../../../daemon/store/embedded/embedded-store.ts';
import { MemoryStore } from '../../../daemon/store/memory-store.ts';
import { forEachAtOnce } from '../../harness/at-once.ts';
import { printHeader, printRow } from '../common/markdown.ts';
import { sized } from '../common/size.ts';
import type { LoadResult, LoadTask } from './load.ts';

/** What a row of a bench varies; the address and the certificates are the server's. */
export type Load = Omit<LoadTask, 'host' | 'port' | 'ca' | 'cert' | 'key' | 'clients' | 'seconds'> &
  Partial<Pick<LoadTask, 'port' | 'cert' | 'key' | 'clients' | 'seconds'>>;

/** What delays requests now and then. */
export interface Disturbances {
  /** Writes to the store’s log that have taken the disk more than 32 ms. */
  readonly slowSyncs: number;
  /** Of the whole heap. */
  readonly collections: number;
  /** For which the host of a virtual machine has given its processors to others. */
  readonly stolenMs: number;
}

/** Clients of each row, unless it says otherwise. */
export const clients = 32;

/**
 * An API server in this process with load generators in others on the same machine. `BALSA_BENCH_STORE=memory` leaves
 * the store out of the picture, `BALSA_BENCH_HISTORY=off` the history of objects;
 * `BALSA_BENCH_SECONDS` is the time for each row.
 */
export interface BenchServer {
  readonly server: TestingServer;
  readonly client: ApiClient;
  readonly seconds: number;
  /** Puts a load on the server. `onReady`: the watches are open. */
  run(load: Load, onReady?: () => void): Promise<LoadResult>;
  /** So far. */
  disturbances(): Disturbances;
  stop(): Promise<void>;
}

export async function startBenchServer(): Promise<BenchServer> {
  const seconds = Number(process.env['BALSA_BENCH_SECONDS'] ?? sized(4, 0.2));
  const directory = mkdtempSync(join(tmpdir(), 'balsa-bench-'));
  const embedded =
    process.env['BALSA_BENCH_STORE'] === 'memory'
      ? undefined
      : await startEmbeddedStore({
          dataDir: join(directory, 'store'),
          nodeName: 'bench',
          logger: createLogger('store', 'error'),
        });
  const retentionMs = process.env['BALSA_BENCH_HISTORY'] === 'off' ? 0 : 86_400_000;
  const history = { directory: join(directory, 'history'), retentionMs, maxBytes: '256Mi' };
  const server = await startTestingServer({ store: embedded?.store ?? new MemoryStore(), settings: { history } });
  let collections = 0;
  new PerformanceObserver((list) => {
    const entries = list.getEntries() as unknown as { detail: { kind: number } }[];
    collections += entries.filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR).length;
  }).observe({ type: 'gc' });
  const slowSyncs = () => {
    if (!(embedded?.store instanceof EmbeddedStore)) return 0;
    const samples = embedded.store.thread.fsyncs.samples('', {});
    const upTo = (bound: number | string) => samples.find(({ labels }) => labels['le'] === bound)!.value;
    return upTo('+Inf') - upTo(0.032);
  };
  const base = {
    host: '127.0.0.1',
    port: Number(new URL(server.api.url).port),
    ca: server.ca,
    ...server.admin,
    clients,
    seconds,
  };
  return {
    server,
    seconds,
    client: server.api.clientFor({ name: 'bench', groups: ['system:masters'] }),
    async run(load, onReady) {
      // A process for each: what it leaves behind costs the next nothing.
      const generator = fork(join(import.meta.dirname, 'load.js'));
      try {
        return await new Promise<LoadResult>((resolve, reject) => {
          generator.on('message', (message: LoadResult | { ready: true }) => {
            if ('ready' in message) onReady?.();
            else resolve(message);
          });
          generator.on('exit', (code) => reject(new Error(`the load generator ended with ${code}`)));
          generator.send({ ...base, ...load });
        });
      } finally {
        generator.kill();
      }
    },
    disturbances: () => ({
      slowSyncs: slowSyncs(),
      collections,
      stolenMs: 10 * Number(readFileSync('/proc/stat', 'utf8').split(/ +/)[8]),
    }),
    async stop() {
      await server.stop();
      await embedded?.stop();
      rmSync(directory, { recursive: true });
    },
  };
}

/** Calls `work` for 0 to `count - 1`, so many at a time. */
export const each = (count: number, work: (index: number) => Promise<unknown>, atATime = clients): Promise<void> =>
  forEachAtOnce(Array(count).keys(), work, atATime);

/** A ConfigMap of about 1 KiB as it is stored. */
export const kibibyte = { data: 'x'.repeat(700) };

export async function fillConfigMaps(client: ApiClient, namespace: string, count: number): Promise<void> {
  await client.create(namespaces, { metadata: { name: namespace }, spec: {} });
  await each(count, (index) =>
    client.create(configmaps, { metadata: { namespace, name: `item-${index}` }, data: kibibyte }),
  );
}

const columns = [
  'per s',
  'p50 ms',
  'p99 ms',
  'half p99',
  'slow sync',
  'full GC',
  'stolen ms',
  'cpu us',
  'stall ms',
  'errors',
  'kube-apiserver',
  'ratio',
];

export function printHead(first: string): void {
  printHeader([first, ...columns]);
}

/** Milliseconds between two looks at how late the API's thread is. */
const checkIntervalMs = 5;

/**
 * Prints rows, each with the processor time that this process has spent for one request since the last `begin`, and the
 * longest time for which the API's thread served nobody else.
 */
export class Rows {
  #cpu = process.cpuUsage();
  readonly #delay = monitorEventLoopDelay({ resolution: checkIntervalMs });

  begin(): void {
    this.#cpu = process.cpuUsage();
    this.#delay.enable();
    this.#delay.reset();
  }

  /**
   * `count`: what the rate and the processor time are for, when that is not requests. `half`: measured with the same at half
   * the rate, for the latency that clients have of a server with something to spare. `upstream`: the rate of kube-apiserver.
   */
  async print(
    name: string,
    result: LoadResult,
    {
      count = result.count,
      seconds = result.seconds,
      half,
      upstream,
    }: {
      readonly upstream?: number | undefined;
      readonly count?: number;
      readonly seconds?: number;
      readonly half?: () => Promise<LoadResult & Disturbances>;
    } = {},
  ): Promise<void> {
    const { user, system } = process.cpuUsage(this.#cpu);
    const stall = Math.max(0, this.#delay.max / 1e6 - checkIntervalMs);

    const atHalf = await half?.();
    const cells = [
      Math.round(count / seconds).toLocaleString('en'),
      result.p50.toFixed(2),
      result.p99.toFixed(2),
      atHalf?.p99.toFixed(2) ?? '',
      ...[atHalf?.slowSyncs, atHalf?.collections, atHalf?.stolenMs].map((count) => String(count ?? '')),
      ((user + system) / count).toFixed(1),
      stall.toFixed(0),
      String(result.errors + (atHalf?.errors ?? 0)),

      ...(upstream === undefined
        ? ['', '']
        : [Math.round(upstream).toLocaleString('en'), (count / seconds / upstream).toFixed(1)]),
    ];
    printRow([name, ...cells]);
  }
}
