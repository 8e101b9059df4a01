import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import type { Test } from 'tap';
import { Http1Exchange } from '../../../../api/http/http1-exchange.ts';
import { createLogger } from '../../../../lib/logger.ts';
import { listenOnLoopback } from '../../../../lib/testing/listen.ts';
import { BackupGateway, type GatewayAccess } from '../gateway.ts';
import { gatewayPath } from '../job-messages.ts';

/** Serves a gateway on loopback. `tokens` says what each token allows. */
export async function startTestGateway(t: Test, tokens: Record<string, GatewayAccess>) {
  const authorize = async (token: string) => (Object.hasOwn(tokens, token) ? tokens[token] : undefined);
  const warnings: string[] = [];
  const warn = ({ cause }: { cause: string }) => void warnings.push(cause);
  const logger = Object.assign(Object.create(createLogger('gateway', 'error')), { warn });
  const gateway = new BackupGateway({ authorize, spoolDirectory: tmpdir(), logger });
  const server = createServer((request, response) => void gateway.handle(new Http1Exchange(request, response)));
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  t.teardown(() => gateway.stop());
  return {
    port,
    warnings,
    stop: () => gateway.stop(),
    locationFor: (token: string) => `rest:http://node:${token}@127.0.0.1:${port}${gatewayPath}`,
  };
}

export const idOf = (content: string) => createHash('sha256').update(content).digest('hex');

/** A gateway to `repository`, and the requests of an agent that backs up. They return the status and the body. */
export async function agentOf(t: Test, repository: GatewayAccess['repository']) {
  const writable = ['data', 'index', 'snapshots', 'locks'];
  const gateway = await startTestGateway(t, { token: { node: 'agent', repository, keyId: '', writable } });
  async function send(method: string, path: string, request: RequestInit = {}): Promise<string> {
    const headers = { authorization: `Basic ${btoa('node:token')}`, ...request.headers };
    const response = await fetch(`http://127.0.0.1:${gateway.port}${gatewayPath}${path}`, {
      ...request,
      method,
      headers,
    });
    return `${response.status} ${await response.text()}`;
  }
  const post = (folder: string, body: string) => send('POST', `${folder}/${idOf(body)}`, { body });
  return { ...gateway, location: gateway.locationFor('token'), send, post };
}
