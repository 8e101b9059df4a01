import type { Test } from 'tap';
import { TestingHttp } from './http.ts';
import { startTestingServer, type TestingServer } from './server.ts';

/** Starts a testing server and an administrator's client of it. Both end with the test. */
export async function serveApi(
  t: Pick<Test, 'teardown'>,
  options?: Parameters<typeof startTestingServer>[0],
): Promise<{ server: TestingServer; http: TestingHttp }> {
  const server = await startTestingServer(options);
  const http = new TestingHttp(server);
  t.teardown(async () => {
    await http.close();
    await server.stop();
  });
  return { server, http };
}
