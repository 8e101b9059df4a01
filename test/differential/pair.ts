import { type Answer, TestingHttp } from '../../daemon/api/testing-http.ts';
import { startTestingServer, type TestingServer } from '../../daemon/api/testing-server.ts';
import { startDebianEtcd } from '../integration/cluster/debian-etcd.ts';
import { comparable, differencesOf } from './differences.ts';
import { startKubeApiserver } from './kube-apiserver.ts';
import { Report } from './report.ts';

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
  readonly report: Report;
  /** Asks both. `request` as a function makes one for each side, by its place in `Both`. */
  send(request: Request | ((side: 0 | 1) => Request)): Promise<Both<Answer>>;
  /** Asks both, and reports under `title` how the answers differ. */
  compare(title: string, request: Request | ((side: 0 | 1) => Request)): Promise<Both<Answer>>;
  stop(): Promise<void>;
}

/** `hasMutatingPolicies`: the original has them too, and is asked in the version that it has them in. */
export async function startPair(hasMutatingPolicies = false): Promise<Pair> {
  const [balsa, etcd] = await Promise.all([startTestingServer(), startDebianEtcd()]);
  const original = await startKubeApiserver(balsa, etcd.endpoint, hasMutatingPolicies).catch(async (error: unknown) => {
    await Promise.all([balsa.stop(), etcd.stop()]);
    throw error;
  });
  const clients = [new TestingHttp(balsa), new TestingHttp(original.server)] as const;
  const report = new Report();
  const send: Pair['send'] = (request) => {
    const ask = (side: 0 | 1) => {
      const { method, path, body, headers } = typeof request === 'function' ? request(side) : request;
      const own = side === 0 ? path : path.replace('/v1/mutatingadmissionpolic', '/v1beta1/mutatingadmissionpolic');
      const answer = clients[side].send(method, own, body, { 'user-agent': 'test', ...headers });
      // The original closes the connection when its code panics.
      return answer.catch((error: Error): Answer => ({ code: 599, headers: {}, text: error.message, body: undefined }));
    };
    return Promise.all([ask(0), ask(1)]);
  };
  // Balsa comes with a provisioner of volumes, and its class is the default.
  await send({ method: 'DELETE', path: '/apis/storage.k8s.io/v1/storageclasses/local-path' });
  return {
    balsa,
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
      await etcd.stop();
    },
  };
}
