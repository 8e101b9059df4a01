// Servers that the API server calls in tests: webhooks, extension servers, issuers and kubelets.
import type { Server as HttpServer, RequestListener } from 'node:http';
import { createServer, type Server as HttpsServer } from 'node:https';
import type { Test } from 'tap';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { newCa, servingCertificate } from './certificates.ts';

/** Makes the server listen on loopback until the test ends, and returns its port. */
export function listenDuring(t: Pick<Test, 'teardown'>, server: HttpServer | HttpsServer): Promise<number> {
  t.teardown(() => server.close().closeAllConnections());
  return listenOnLoopback(server);
}

/** Serves HTTPS under a CA of its own until the test ends. `names` are as `servingCertificate` takes them. */
export async function serveHttps(t: Pick<Test, 'teardown'>, listener: RequestListener, names = 'IP:127.0.0.1') {
  const authority = newCa('backend-ca');
  const port = await listenDuring(t, createServer(servingCertificate(authority, names), listener));
  return { port, url: `https://127.0.0.1:${port}`, ca: authority.cert };
}
