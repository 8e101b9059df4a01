import type { Test } from 'tap';
import type { ApiClient } from '../../client/api-client.ts';
import type { TestingPair } from './certificates.ts';
import { TestingHttp } from './http.ts';
import { startTestingServer, type TestingServer } from './server.ts';

export interface ServedApi {
  readonly server: TestingServer;
  /** An administrator's client over HTTP. */
  readonly http: TestingHttp;
  /** An administrator's client within the process. */
  readonly client: ApiClient;
  /** Returns another client over HTTP. With `null` it has no certificate. */
  connect(credentials: TestingPair | null, options?: { http2?: boolean }): TestingHttp;
  connectAs(user: string, groups?: readonly string[]): TestingHttp;
  /** Stops the server before the test ends. */
  stop(): Promise<void>;
}

/** Starts a testing server. It ends with the test, and so do its clients. */
export async function serveApi(
  t: Pick<Test, 'teardown'>,
  options?: Parameters<typeof startTestingServer>[0],
): Promise<ServedApi> {
  const server = await startTestingServer(options);
  const running = new AsyncDisposableStack();
  running.defer(server.stop);
  const stop = () => running.disposeAsync();
  t.teardown(stop);

  const connect: ServedApi['connect'] = (credentials, options) =>
    running.adopt(new TestingHttp(server, credentials, options), (http) => http.close());
  return {
    server,
    http: connect(server.admin),
    client: server.api.clientFor({ name: 'admin', groups: ['system:masters'] }),
    connect,
    connectAs: (user, groups = []) => connect(server.clientCertificate(user, groups)),
    stop,
  };
}
