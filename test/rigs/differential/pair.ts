import type { ApiServerOptions } from '../../../daemon/api/api-server.ts';
import type { TestingPair } from '../../../daemon/api/testing/certificates.ts';
import { type Answer, TestingHttp } from '../../../daemon/api/testing/http.ts';
import { startTestingServer, type TestingServer } from '../../../daemon/api/testing/server.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { ExternalStore } from '../../../daemon/store/external/external.ts';
import { startDebianEtcd } from '../../harness/debian-etcd.ts';
import { comparable, differencesOf } from './differences.ts';
import { type Flags, startKubeApiserver } from './kube-apiserver.ts';
import type { Report } from './report.ts';

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  readonly headers?: Record<string, string | string[]>;
}

/** Balsa's, then the original's. */
export type Both<T> = readonly [T, T];

/** Two API servers without controllers that are told the same. */
export interface Pair {
  readonly balsa: TestingServer;
  readonly original: TestingServer;
  readonly report: Report;
  /** Asks both. `request` as a function makes one for each side, by its place in `Both`. */
  send(request: Request | ((side: 0 | 1) => Request)): Promise<Both<Answer>>;
  /** Asks both, and reports under `title` how the answers differ. */
  compare(title: string, request: Request | ((side: 0 | 1) => Request)): Promise<Both<Answer>>;
  stop(): Promise<void>;
}

/** The same, said to Balsa and to the original. */
export interface Setup {
  readonly settings?: Partial<ApiServerOptions>;
  readonly flags?: Flags;
  readonly authority?: TestingPair;
}

/** One part of the comparison. `only`: which of its cases are wanted. `directory`: for its files. `withPair`: starts a pair for `use`. */
export type Part = (given: {
  readonly only: RegExp;
  readonly directory: string;
  readonly report: Report;
  withPair(setup: Setup, use: (pair: Pair) => Promise<void>): Promise<void>;
}) => Promise<void>;

export async function startPair({ flags, ...own }: Setup, report: Report): Promise<Pair> {
  const [balsa, etcd] = await Promise.all([startTestingServer(own), startDebianEtcd()]);
  const original = await startKubeApiserver(balsa, etcd.endpoint, flags).catch(async (error: unknown) => {
    await Promise.all([balsa.stop(), etcd.stop()]);
    throw error;
  });
  const store = new ExternalStore({ endpoints: [etcd.endpoint], logger: createLogger('store', 'error') });
  const clients = [new TestingHttp(balsa), new TestingHttp(original.server)] as const;
  const send: Pair['send'] = (request) => {
    const ask = (side: 0 | 1) => {
      const { method, path, body, headers } = typeof request === 'function' ? request(side) : request;
      const answer = clients[side].send(method, path, body, { 'user-agent': 'test', ...headers });
      // The original closes the connection when its code panics.
      return answer.catch((error: Error): Answer => ({ code: 599, headers: {}, text: error.message, body: undefined }));
    };
    return Promise.all([ask(0), ask(1)]);
  };
  // Balsa comes with a provisioner of volumes, and its class is the default.
  await send({ method: 'DELETE', path: '/apis/storage.k8s.io/v1/storageclasses/local-path' });
  return {
    balsa,
    original: { ...original.server, store },
    report,
    send,
    async compare(title, request) {
      const answers = await send(request);
      report.add(title, differencesOf(comparable(answers[0]), comparable(answers[1])));
      return answers;
    },
    async stop() {
      await Promise.all(clients.map((client) => client.close()));
      await Promise.all([original.stop(), balsa.stop()]);
      await store.stop();
      await etcd.stop();
    },
  };
}
